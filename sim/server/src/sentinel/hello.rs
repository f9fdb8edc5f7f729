//! Hello messages, by which Sentinels discover each other and learn of a new primary.

use super::instance::Instance;
use super::interface::Context;
use super::monitor::Mark;
use super::note::Note;
use super::talk::{Hello, Party};
use super::{Sentinel, role_of};
use crate::valkey::{Command, NodeId};

impl Sentinel {
    /// `sentinelGetCurrentPrimaryAddress`: returns the promoted replica as soon as it reports that
    /// it is a primary.
    pub(super) fn current_primary(&self) -> NodeId {
        self.failover.replaced_by().unwrap_or(self.primary)
    }

    /// `sentinelSendHello`
    pub(super) fn say_hello(&mut self, place: usize, ctx: &mut Context<'_>) {
        let hello = ctx.hellos.keep(Hello {
            from: self.id,
            epoch: self.epoch,
            primary: self.current_primary(),
            config_epoch: self.config_epoch,
        });
        self.send(place, Mark::Hello, Command::Hello(hello), ctx);
    }

    /// `sentinelForceHelloUpdateForPrimary`: makes the next tick send a hello to every instance.
    pub(super) fn say_hello_soon(&mut self) {
        for instance in &mut self.instances {
            instance.published_at = None;
        }
    }

    /// `sentinelProcessHelloMessage`: adds an unknown sender, and adopts a higher epoch or a
    /// primary with a higher `config_epoch`. This also runs in TILT.
    pub(super) fn hear_hello(&mut self, hello: Hello, ctx: &mut Context<'_>) {
        if hello.from == self.id {
            return;
        }
        let sender = Party::Sentinel(hello.from);
        if self.place(sender).is_none() {
            self.take_in(sender, Note::MetSentinel, ctx);
        }
        self.hear_epoch(hello.epoch, ctx);
        if hello.config_epoch > self.config_epoch {
            self.config_epoch = hello.config_epoch;
            if hello.primary != self.primary {
                self.tell(Note::ConfigUpdateFrom, sender, ctx);
                self.switch_to(hello.primary, ctx);
            }
        }
    }

    /// Adds a newly discovered replica or Sentinel to the instance table.
    pub(super) fn take_in(&mut self, who: Party, met: Note, ctx: &mut Context<'_>) {
        let mut instance = Instance::new(who);
        instance.meet(role_of(who, self.primary), ctx.now);
        self.put_in_order(self.instances.len(), ctx);
        self.instances.push(instance);
        self.tell(met, who, ctx);
        self.save(ctx);
    }
}
