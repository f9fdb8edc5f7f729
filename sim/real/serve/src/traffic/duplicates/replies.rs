//! Compares the reply that a caller got with the one that it has lost.

use itertools::Itertools;
use rebound_sim::valkey::ExternalRequestId;

use crate::classify::ReplyMeaning;
use crate::observer::{AttemptExecution, ExecutedReply, KeyWriteKind, ReplyValueType};

/// Two different replies to one request.
#[derive(Copy, Clone, Debug)]
pub(super) struct ChangedReply<'a> {
    pub request: ExternalRequestId,
    pub lost: &'a ExecutedReply,
    pub received: &'a ExecutedReply,
    /// True if a caller sends this request for its reply. Otherwise the caller may not care.
    pub is_misleading: bool,
}

/// Returns the most serious difference between the replies of two executions.
pub(super) fn compare<'a>(
    first: &'a AttemptExecution,
    last: &'a AttemptExecution,
) -> Option<ChangedReply<'a>> {
    let parts = first.parts.iter().zip(&last.parts);
    let changes = parts.filter_map(|(original, part)| {
        let lost = original.reply.as_ref()?;
        let received = part.reply.as_ref()?;
        if lost.digest == received.digest {
            return None;
        }

        // A later read of a key that the transaction has not written is as good as the first.
        let is_written = || {
            first
                .writes()
                .iter()
                .any(|write| Some(write.key) == part.key)
        };
        if part.meaning == ReplyMeaning::Read && !is_written() {
            return None;
        }

        let types = [lost.value_type, received.value_type];
        let is_misleading = misleads(part.meaning, types, || acts_as_condition(first, last));
        Some(ChangedReply {
            request: part.request,
            lost,
            received,
            is_misleading,
        })
    });

    changes.min_by_key(|change| !change.is_misleading)
}

fn misleads(
    meaning: ReplyMeaning,
    [lost, received]: [ReplyValueType; 2],
    acts_as_condition: impl FnOnce() -> bool,
) -> bool {
    // An error is no false answer. Callers rely on it to repeat `XADD` with an ID safely.
    if received == ReplyValueType::Error {
        return false;
    }

    match meaning {
        ReplyMeaning::Condition => true,
        ReplyMeaning::Holder => false,
        ReplyMeaning::Script => acts_as_condition(),
        // Few callers read the count of `DEL` or `HSET`, but none asks for a value to ignore it.
        ReplyMeaning::Read | ReplyMeaning::Result => {
            lost != ReplyValueType::Integers || received != ReplyValueType::Integers
        }
    }
}

/// Returns whether a script has set or deleted one key, and then declined to, as a lock does.
///
/// Such a write is safe to repeat, so the condition exists for the caller. A script that skips more
/// than that guards its work against a repetition, and may well answer "already done".
fn acts_as_condition(first: &AttemptExecution, last: &AttemptExecution) -> bool {
    let Some(writes) = &first.observed_writes else {
        return false;
    };

    let has_declined = match &last.observed_writes {
        Some(writes) => writes.is_empty(),
        None => last.changes.is_none(),
    };
    has_declined
        && writes
            .iter()
            .map(|write| write.key)
            .all_equal_value()
            .is_ok()
        && writes
            .iter()
            .all(|write| write.kind != KeyWriteKind::Modifies)
}

#[cfg(test)]
mod tests {
    use super::ReplyValueType::{Error, Integers, Other};
    use super::*;
    use crate::resp::Arg;

    #[test]
    fn conditions_and_values_mislead_but_counts_and_errors_need_not() {
        for (request, types, expected) in [
            ("SET k v NX", [Other, Other], true),
            ("SET k v GET", [Other, Other], true),
            ("SET k v NX GET", [Other, Other], false),
            ("HSETNX k f v", [Integers, Integers], true),
            ("HSET k f v", [Integers, Integers], false),
            ("XADD k 1-1 f v", [Other, Error], false),
        ] {
            let meaning = ReplyMeaning::of_write(&request.split(' ').map(Arg::new).collect_vec());
            assert_eq!(misleads(meaning, types, || false), expected, "{request}");
        }
    }
}
