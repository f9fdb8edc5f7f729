//! Operator commands, and changes to the monitored primary and its settings (`sentinelCommand`,
//! 9.1.2, sentinel.c:3968; `sentinelSetCommand`, sentinel.c:4254).

use super::election::SentinelVoteState;
use super::instance::MonitoredInstance;
use super::interface::{Context, SentinelCommand};
use super::switch::close;
use super::{FailoverMode, InstanceId, Release, Sentinel, SentinelConfig, SentinelEvent};
use crate::valkey::{Addr, NodeId, Role};
use rebound_engine::Duration;

/// An option of `SENTINEL SET`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SentinelSetting {
    /// An index into [`SentinelSetting::OPTIONS`].
    option: u8,
    value: u32,
}

/// The name and minimum of an option, and the function that stores its value.
type SentinelOption = (&'static str, u32, fn(&mut SentinelConfig, u32));

impl SentinelSetting {
    const OPTIONS: [SentinelOption; 5] = [
        ("down-after-milliseconds", 1, |config, ms| {
            config.down_after = Duration::millis(ms.into())
        }),
        ("failover-timeout", 1, |config, ms| {
            config.failover_timeout = Duration::millis(ms.into())
        }),
        ("parallel-syncs", 1, |config, count| {
            config.parallel_syncs = count
        }),
        ("quorum", 1, |config, count| config.quorum = count),
        ("master-reboot-down-after-period", 0, |config, ms| {
            config.reboot_down_after = (ms > 0).then(|| Duration::millis(ms.into()));
        }),
    ];

    /// Parses an option and its value.
    ///
    /// # Errors
    /// A message that lists the options, or describes the valid values.
    pub fn read(option: &str, value: &str) -> Result<SentinelSetting, String> {
        let names = SentinelSetting::OPTIONS.map(|(name, ..)| name);
        let wanted = option.to_ascii_lowercase().replace("primary", "master");
        let Some(index) = names.iter().position(|name| *name == wanted) else {
            return Err(crate::text::no_such(
                "SENTINEL SET option",
                "options",
                option,
                &names,
            ));
        };
        let (name, min, _) = SentinelSetting::OPTIONS[index];
        match value.parse::<u32>() {
            Ok(value) if value >= min => Ok(SentinelSetting {
                option: index as u8,
                value,
            }),
            Ok(_) | Err(_) => Err(format!(
                "{name} {}: expected a number, at least {min}",
                crate::text::quoted(value)
            )),
        }
    }
}

impl SentinelCommand {
    /// Returns the command's arguments. `address` gives the host and port of an address.
    pub fn words(self, service: &str, address: impl Fn(Addr) -> (String, u16)) -> Vec<String> {
        let (name, arguments) = match self {
            SentinelCommand::Failover(FailoverMode::Classic) => ("FAILOVER", Vec::new()),
            SentinelCommand::Failover(FailoverMode::Coordinated) => {
                ("FAILOVER", vec!["COORDINATED".to_owned()])
            }
            SentinelCommand::Reset => ("RESET", Vec::new()),
            SentinelCommand::Remove => ("REMOVE", Vec::new()),
            SentinelCommand::Monitor(addr, quorum) => {
                let (host, port) = address(addr);
                ("MONITOR", vec![host, port.to_string(), quorum.to_string()])
            }
            SentinelCommand::Set(SentinelSetting { option, value }) => {
                let (name, ..) = SentinelSetting::OPTIONS[usize::from(option)];
                ("SET", vec![name.to_owned(), value.to_string()])
            }
        };
        let start = ["SENTINEL", name, service].map(str::to_owned);
        start.into_iter().chain(arguments).collect()
    }
}

impl Sentinel {
    /// Changes the release of a stopped Sentinel, for the rest of the run.
    pub fn set_release(&mut self, release: Release) {
        self.config.release = release;
    }

    /// Records that a primary's `INFO` lists `node` under `address` from here on.
    pub fn set_replica_address(&mut self, node: NodeId, address: Addr) {
        self.moved_replicas.insert(node, NodeId(address.0));
    }

    /// Returns the error reply if this release does not accept the arguments of `command`
    /// (`commandCheckArity`, 8.0.1). Such a command has no effect and causes no event.
    pub fn arity_error(&self, command: SentinelCommand) -> Option<&'static str> {
        let is_coordinated = command == SentinelCommand::Failover(FailoverMode::Coordinated);
        (is_coordinated && !self.config.release.coordinates)
            .then_some("ERR wrong number of arguments for 'sentinel|failover' command")
    }

    pub(super) fn handle_operator_command(
        &mut self,
        command: SentinelCommand,
        ctx: &mut Context<'_>,
    ) {
        if self.arity_error(command).is_some() {
            return;
        }

        let myself = InstanceId::Sentinel(self.id);
        let primary = InstanceId::Node(self.primary);
        match (command, self.monitors) {
            (SentinelCommand::Failover(mode), true) => self.failover_command(mode, ctx),
            (SentinelCommand::Reset, true) => self.reset_command(ctx),
            (SentinelCommand::Remove, true) => self.remove_command(ctx),
            (SentinelCommand::Set(SentinelSetting { option, value }), true) => {
                let (.., store) = SentinelSetting::OPTIONS[usize::from(option)];
                store(&mut self.config, value);
                self.log(SentinelEvent::Set, primary, ctx);
                self.flush_config(ctx);
            }
            (SentinelCommand::Monitor(address, quorum), false) => {
                self.monitor_command(address, quorum, ctx)
            }
            (SentinelCommand::Monitor(..), true) => {
                self.log(SentinelEvent::RefusedDuplicate, myself, ctx)
            }
            // The pattern matches no name, which is not an error.
            (SentinelCommand::Reset, false) => {}
            (
                SentinelCommand::Failover(_) | SentinelCommand::Remove | SentinelCommand::Set(_),
                false,
            ) => {
                self.log(SentinelEvent::RefusedNoSuchName, myself, ctx);
            }
        }
    }

    /// `SENTINEL REMOVE` forgets everything about the primary. Only `current_epoch` survives.
    fn remove_command(&mut self, ctx: &mut Context<'_>) {
        self.emit(SentinelEvent::Removed, InstanceId::Node(self.primary), ctx);
        for instance in &self.instances {
            close(instance.id, ctx);
        }
        self.monitors = false;
        self.config_epoch = 0;
        self.vote = SentinelVoteState::default();
        self.reset_failover();
        self.keep_only_primary(ctx);
    }

    /// `SENTINEL MONITOR` creates an entry with the default settings (`createSentinelValkeyInstance`).
    fn monitor_command(&mut self, address: Addr, quorum: u32, ctx: &mut Context<'_>) {
        self.config = SentinelConfig {
            release: self.config.release,
            quorum,
            config_write: self.config.config_write.clone(),
            timers: self.config.timers,
            ..SentinelConfig::default()
        };
        self.monitors = true;
        self.primary = NodeId(address.0);
        self.keep_only_primary(ctx);
        self.log(SentinelEvent::Monitor, InstanceId::Node(self.primary), ctx);
    }

    fn keep_only_primary(&mut self, ctx: &mut Context<'_>) {
        let mut primary = MonitoredInstance::new(InstanceId::Node(self.primary));
        primary.reinit(Role::Primary, ctx.now);
        self.instances.clear();
        self.instances.push(primary);
        self.reshuffle(ctx);
        self.flush_config(ctx);
    }
}
