//! The servers' side: a request has arrived, and is carried out.

use rebound_sim::sentinel::Survey;
use rebound_sim::valkey::{CallId, CommandKind, ErrorKind, Module, ModuleContext, Outcome, Reply};

use super::{Bridge, Outside};
use crate::commands::{Answer, Call, Halt, Identity, Mode, Spec};
use crate::resp::{Frame, Protocol};

/// Different unknown commands that are listed by name.
const MOST_UNKNOWN: usize = 100;

/// What the model's reply to a request stands for.
#[derive(Debug, Default)]
pub(super) struct Prepared {
    pub frame: Option<Frame>,
    /// What the connection has become by it.
    pub mode: Option<Mode>,
    /// Of `EXEC`: the requests whose replies it carries.
    pub queued: Vec<CallId>,
}

impl<O: Outside> Bridge<'_, O> {
    pub(super) fn prepare(&mut self, call: CallId, frame: Frame) {
        self.size += frame.size();
        self.prepared.entry(call).or_default().frame = Some(frame);
    }

    pub(super) fn take_prepared(&mut self, call: CallId) -> Prepared {
        let prepared = self.prepared.remove(&call).unwrap_or_default();
        self.size -= prepared.frame.as_ref().map_or(0, Frame::size);
        prepared
    }

    /// A request as its command sees it, and that command.
    fn call_of(&mut self, call: CallId, server: Identity) -> (Call<'_>, Option<&'static Spec>) {
        let exchange = &self.transcript.exchanges[call.0 as usize];
        let call = Call {
            words: &exchange.words,
            client: &mut self.transcript.connections[exchange.connection as usize].client,
            store: &mut self.transcript.store,
            setting: self.setting,
            server,
        };
        (call, exchange.spec)
    }

    /// Keeps what a request has come to, and returns what the model is to know of it.
    fn settle(&mut self, call: CallId, answer: Answer) -> Outcome {
        let (frame, reply) = match answer {
            Ok(frame) => (frame, Reply::Module(call)),
            Err(Halt::Mistake(text)) => (Frame::Error(text), Reply::Module(call)),
            Err(Halt::Refused(error, text)) => (Frame::Error(text), Reply::Error(error)),
            Err(Halt::Unknown { what, text }) => {
                let unknown = &mut self.transcript.unknown;
                let has_room = unknown.len() < MOST_UNKNOWN || unknown.contains_key(&what);
                let name = if has_room { what } else { "others".to_owned() };
                *unknown.entry(name).or_default() += 1;
                (Frame::Error(text), Reply::Error(ErrorKind::UnknownCommand))
            }
            Err(Halt::Deferred(outcome)) => return outcome,
        };
        self.prepare(call, frame);
        Outcome::Reply(reply)
    }

    fn refusal(&mut self, id: CallId, server: Identity) -> Option<ErrorKind> {
        let (call, spec) = self.call_of(id, server);
        if call.words.is_empty() {
            // It was not RESP, and its reply is prepared.
            return Some(ErrorKind::UnknownCommand);
        }
        let halt = call.admit(spec).err()?;
        let Outcome::Reply(Reply::Error(error)) = self.settle(id, Err(halt)) else {
            unreachable!("a refusal is an error");
        };
        Some(error)
    }

    /// Carries out a request that was admitted. Also returns its connection's mode, if that is new.
    fn execute(
        &mut self,
        id: CallId,
        server: Identity,
        act: impl FnOnce(&mut Call, &Spec) -> Answer,
    ) -> (Outcome, Option<Mode>) {
        let is_full = self.is_full();
        let (mut call, spec) = self.call_of(id, server);
        let before = call.client.mode.clone();
        let answer = if is_full {
            Err(Halt::out_of_memory())
        } else {
            act(&mut call, spec.expect("it was admitted"))
        };
        let mode = Some(call.client.mode.clone()).filter(|mode| *mode != before);
        self.prepared.entry(id).or_default().mode.clone_from(&mode);
        (self.settle(id, answer), mode)
    }

    pub(super) fn execute_on_sentinel(&mut self, id: CallId, sentinel: &Survey) -> bool {
        let server = Identity {
            behaviour: self.setting.behaviour,
            role: None,
            requirepass: false,
        };
        if self.refusal(id, server).is_none() {
            self.execute(id, server, |call, spec| call.on_sentinel(spec, sentinel));
        }
        self.call_of(id, server).0.client.mode.is_subscriber()
    }
}

impl<O: Outside> Module for Bridge<'_, O> {
    fn keys(&self, call: CallId) -> &[u32] {
        &self.transcript.exchange(call).keys
    }

    fn refuses(&mut self, call: CallId, node: &mut ModuleContext) -> Option<ErrorKind> {
        let on = self.transcript.exchange(call).connection;
        self.transcript.connections[on as usize].node = Some(node.connection().0);
        self.refusal(call, Identity::of(node))
    }

    fn call(&mut self, id: CallId, node: &mut ModuleContext) -> Outcome {
        if self.transcript.exchange(id).kind == CommandKind::Exec {
            self.prepared.entry(id).or_default().queued = node.queued();
        }
        let (first, changes) = (
            self.transcript.store.next_write(),
            self.transcript.store.changes,
        );
        let (outcome, mode) = self.execute(id, Identity::of(node), |call, spec| {
            call.on_node(spec, node)
        });
        let store = &mut self.transcript.store;
        if let Some(mode) = mode {
            node.set_mode(mode.protocol == Protocol::Resp3, mode.is_subscriber());
            store.subscribers.insert(node.connection(), mode);
        }
        let writes = first.0..store.next_write().0;
        if let Some(repeat) = self.hindsight.repeats.get(&id)
            && !writes.is_empty()
            && repeat
                .earlier
                .iter()
                .any(|write| node.server().data().has(*write))
        {
            node.repeated(repeat.known_as, store.changes > changes);
        }
        let subject = self.call_of(id, Identity::of(node)).0.subject(node);
        let exchange = &mut self.transcript.exchanges[id.0 as usize];
        (exchange.writes, exchange.subject) = (writes, subject);
        outcome
    }
}
