//! Records the replies and the writes of each attempt at the server, where a lost reply shows too.

use itertools::Itertools;
use rebound_sim::valkey::{CommandKind, ExternalRequestId};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{AttemptId, KeyWrite, KeyWriteKind, SentRequest, TrafficObserver};
use crate::classify::ReplyMeaning;
use crate::resp::Arg;
use crate::resp::tokens::RespToken;

/// The number of values that the text of a reply shows.
const SHOWN_VALUES: usize = 3;

/// The type of the values in a reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplyValueType {
    Integers,
    Error,
    Other,
}

/// A reply as the server made it.
#[derive(Clone, Debug)]
pub(crate) struct ExecutedReply {
    /// It ignores the order of values, in which the sets of two nodes differ.
    pub digest: u64,
    /// The same without the last value, which in a pop from a sorted set is the score.
    pub unscored_digest: u64,
    pub value_type: ReplyValueType,
    pub text: Box<str>,
}

impl ExecutedReply {
    fn of(tokens: &[RespToken]) -> ExecutedReply {
        let hash = |token: &RespToken| xxh3_64_with_seed(&token.text, token.kind.into());
        let digest = tokens.iter().map(hash).fold(0, u64::wrapping_add);

        let values = || tokens.iter().filter(|token| token.children == 0);
        let value_type = if matches!(tokens[0].kind, b'-' | b'!') {
            ReplyValueType::Error
        } else if values().all(|token| token.kind == b':') {
            ReplyValueType::Integers
        } else {
            ReplyValueType::Other
        };

        let mut text = values()
            .take(SHOWN_VALUES)
            .map(RespToken::summary)
            .join(", ");
        if values().count() > SHOWN_VALUES {
            text += ", …";
        }
        if tokens[0].children > 0 {
            text = format!("[{text}]");
        }

        ExecutedReply {
            digest,
            unscored_digest: digest.wrapping_sub(tokens.last().map_or(0, hash)),
            value_type,
            text: text.into(),
        }
    }
}

/// A single command, or one command of a transaction.
#[derive(Clone, Debug)]
pub(crate) struct AttemptPart {
    pub request: ExternalRequestId,
    /// A hash of its first key.
    pub key: Option<u64>,
    pub meaning: ReplyMeaning,
    pub reply: Option<ExecutedReply>,
}

/// The results of an attempt that can write.
#[derive(Clone, Debug, Default)]
pub(crate) struct AttemptExecution {
    pub parts: Vec<AttemptPart>,
    /// The writes that its commands ask for, without those of scripts.
    pub requested_writes: Vec<KeyWrite>,
    /// The writes that a script or a transaction has made, if they were seen.
    pub observed_writes: Option<Vec<KeyWrite>>,
    /// An upper bound of what it has added to a real server's change count, if anything.
    pub changes: Option<u64>,
}

impl AttemptExecution {
    pub(crate) fn has_script(&self) -> bool {
        self.parts
            .iter()
            .any(|part| part.meaning == ReplyMeaning::Script)
    }

    /// Returns true if it runs several commands, of which only some may write.
    pub(crate) fn is_compound(&self) -> bool {
        self.parts.len() > 1 || self.has_script()
    }

    pub(crate) fn observed_write_count(&self) -> Option<u64> {
        Some(self.observed_writes.as_ref()?.len() as u64)
    }

    /// Returns its writes, as far as they are known.
    pub(crate) fn writes(&self) -> &[KeyWrite] {
        self.observed_writes
            .as_ref()
            .unwrap_or(&self.requested_writes)
    }

    /// Returns the hashes of the keys whose values it has written. A script whose writes were not
    /// seen is taken to write its first key.
    pub(crate) fn changed_keys(&self) -> impl Iterator<Item = u64> {
        let values = self
            .writes()
            .iter()
            .filter(|write| write.kind != KeyWriteKind::Expires);
        let unseen = self
            .parts
            .iter()
            .filter(|part| part.meaning == ReplyMeaning::Script && self.observed_writes.is_none());

        values
            .map(|write| write.key)
            .chain(unseen.filter_map(|part| part.key))
    }
}

impl TrafficObserver {
    /// Returns whether any command of an attempt can change data.
    pub(crate) fn may_write(&self, id: AttemptId) -> bool {
        let mut parts = self
            .executions
            .get(&id)
            .into_iter()
            .flat_map(|execution| &execution.parts);
        parts.any(|part| part.meaning != ReplyMeaning::Read)
    }

    /// Adds a request to its attempt's execution. A read has none outside a transaction.
    pub(super) fn add_part(&mut self, id: AttemptId, request: &SentRequest<'_>, is_script: bool) {
        let can_write = request.kind.may_change_data();
        let is_lone_read = !can_write && self.attempt(id).kind != CommandKind::Exec;
        if is_lone_read || matches!(request.kind, CommandKind::Multi | CommandKind::Exec) {
            return;
        }

        let execution = self
            .executions
            .entry(id)
            .or_insert_with(|| AttemptExecution {
                // A run keeps all of these, and most have one command.
                parts: Vec::with_capacity(1),
                requested_writes: Vec::with_capacity(1),
                ..AttemptExecution::default()
            });
        let meaning = if !can_write {
            ReplyMeaning::Read
        } else if is_script {
            ReplyMeaning::Script
        } else {
            execution
                .requested_writes
                .extend(KeyWrite::all_of(request.args));
            ReplyMeaning::of_write(request.args)
        };
        execution.parts.push(AttemptPart {
            request: self.texts.next_id(),
            key: request.keys.first().map(|key| xxh3_64(key)),
            meaning,
            reply: None,
        });
    }

    /// Returns the execution that a request is a part of, if it is recorded.
    pub(crate) fn execution_mut(
        &mut self,
        request: ExternalRequestId,
    ) -> Option<&mut AttemptExecution> {
        self.executions.get_mut(&self.texts.attempt_of(request)?)
    }

    /// Records the reply with which a server has executed a request.
    pub(crate) fn on_executed(&mut self, request: ExternalRequestId, reply: &[RespToken]) {
        if let Some(AttemptExecution { parts, .. }) = self.execution_mut(request)
            && let Ok(index) = parts.binary_search_by_key(&request, |part| part.request)
        {
            parts[index].reply = Some(ExecutedReply::of(reply));
        }
    }

    /// Records the writing commands that a request has run, if it is a script or in a transaction.
    pub(crate) fn on_inner_writes(&mut self, request: ExternalRequestId, commands: &[Vec<Arg>]) {
        if let Some(execution) = self.execution_mut(request)
            && execution.is_compound()
        {
            let writes = commands.iter().flat_map(|args| KeyWrite::all_of(args));
            execution
                .observed_writes
                .get_or_insert_default()
                .extend(writes);
        }
    }
}
