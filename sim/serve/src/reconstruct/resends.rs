//! Recognition of retries, which groups a real client's requests into application commands.
//!
//! The protocol does not mark a resend, so this is a heuristic: the same arguments from the same
//! client after a failure count as one.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Duration;
use rebound_sim::valkey::{AddressBook, CommandKind, Redirect};

use super::attempts::{RequestAttempt, RequestAttemptOutcome};
use super::senders::ConnectionSender;
use crate::resp::Arg;
use crate::transcript::ClientTrafficTranscript;

/// The longest expected wait before a resend. valkey-swift waits 1.28 s.
pub(super) const MAX_RESEND_DELAY: Duration = Duration::secs(2);

/// The limit on failed attempts with the same arguments that are examined, latest first.
const MAX_CANDIDATES: usize = 1_000;

/// A command of an application, with all its attempts.
#[derive(Debug)]
pub(super) struct CommandWithRetries<'a> {
    /// In order, and at least one. All but the last have failed.
    pub attempts: Vec<&'a RequestAttempt<'a>>,
    /// True if the client repeats commands of this kind verbatim, as with `INCR visits` in a loop.
    /// A second attempt may then have been a new command.
    pub is_repetitive: bool,
}

impl<'a> CommandWithRetries<'a> {
    pub(super) fn last_attempt(&self) -> &'a RequestAttempt<'a> {
        self.attempts[self.attempts.len() - 1]
    }
}

/// A request's sender, kind and arguments. Connections without a sender may all belong to one
/// client.
type RequestSignature<'a> = (Option<ConnectionSender<'a>>, CommandKind, &'a [Arg]);

/// Returns the commands in order of issue.
pub(super) fn group_into_commands<'a>(
    transcript: &'a ClientTrafficTranscript,
    senders: &[Option<ConnectionSender<'a>>],
    attempts: &'a [RequestAttempt<'a>],
) -> Vec<CommandWithRetries<'a>> {
    let label = |attempt: &RequestAttempt| senders[attempt.connection as usize];
    let signature = |attempt: &RequestAttempt<'a>| (label(attempt), attempt.kind, attempt.args);
    let sender = |attempt: &RequestAttempt| label(attempt).ok_or(attempt.connection);
    let repetitive_kinds = repetitive_kinds(attempts, signature);
    let mut previous = BTreeMap::new();
    let overlapping = attempts.iter().filter(|attempt| {
        let before: Option<&RequestAttempt> = previous.insert(sender(attempt), attempt);
        before.is_some_and(|before| before.overlaps(attempt))
    });
    // A concurrent client may issue other commands without having given up on a failed one.
    let concurrent: BTreeSet<_> = overlapping.map(sender).collect();
    let mut commands: Vec<CommandWithRetries> = Vec::new();
    let mut failed: BTreeMap<RequestSignature, Vec<usize>> = BTreeMap::new();
    let mut last_issue = BTreeMap::new();
    for attempt in attempts {
        let is_repetitive = repetitive_kinds.contains(&(label(attempt), attempt.kind));
        let is_resent = |earlier: &RequestAttempt| {
            let Some((ended, outcome)) = earlier.ended.filter(|(ended, _)| *ended < attempt.begun)
            else {
                return false;
            };
            let went_on = last_issue
                .get(&sender(earlier))
                .is_some_and(|at| *at > ended);
            let is_prompt = attempt.begun.at.since(ended.at) <= MAX_RESEND_DELAY;
            let followed = matches!(outcome, RequestAttemptOutcome::Redirected(to)
                if follows_redirect(transcript, attempt, to));
            !is_repetitive
                || !went_on
                || (is_prompt && (followed || concurrent.contains(&sender(earlier))))
        };
        let resent = failed.get_mut(&signature(attempt)).and_then(|failed| {
            let latest = failed.iter().enumerate().rev().take(MAX_CANDIDATES);
            let fitting = latest.filter(|(_, place)| is_resent(commands[**place].last_attempt()));
            // Prefer a failed attempt of the same sender.
            let is_foreign =
                |place: usize| sender(commands[place].last_attempt()) != sender(attempt);
            let (index, _) = fitting.min_by_key(|(_, place)| is_foreign(**place))?;
            Some(failed.remove(index))
        });
        let place = resent.unwrap_or_else(|| {
            last_issue.insert(sender(attempt), attempt.begun);
            commands.push(CommandWithRetries {
                attempts: Vec::new(),
                is_repetitive,
            });
            commands.len() - 1
        });
        commands[place].attempts.push(attempt);
        if attempt.has_failed() {
            failed.entry(signature(attempt)).or_default().push(place);
        }
    }
    commands
}

/// Returns each sender and kind of command that is repeated verbatim without a failure.
fn repetitive_kinds<'a>(
    attempts: &[RequestAttempt<'a>],
    signature: impl Fn(&RequestAttempt<'a>) -> RequestSignature<'a>,
) -> BTreeSet<(Option<ConnectionSender<'a>>, CommandKind)> {
    let mut previous = BTreeMap::new();
    let new_commands = attempts.iter().filter(|attempt| {
        let before: Option<&RequestAttempt> = previous.insert(signature(attempt), attempt);
        before.is_some_and(|before| !before.has_failed() || before.overlaps(attempt))
    });
    new_commands
        .map(&signature)
        .map(|(client, kind, _)| (client, kind))
        .collect()
}

/// Returns true if an attempt goes to a redirect's target.
pub(super) fn follows_redirect(
    transcript: &ClientTrafficTranscript,
    attempt: &RequestAttempt,
    redirect: Redirect,
) -> bool {
    let connection = transcript.connection(attempt.connection);
    connection.client.address == redirect.to
        || connection.node.map(AddressBook::of) == Some(redirect.to)
}
