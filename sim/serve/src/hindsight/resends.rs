//! Which attempts are one command of an application, sent again. The wire does not say it: the same
//! words from the same client after a failure are taken for it.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Duration;
use rebound_sim::valkey::{AddressBook, CommandKind, Redirect};

use super::attempts::{Attempt, Fate};
use crate::resp::Word;
use crate::transcript::Transcript;

/// How long a library may wait before it sends a command again. valkey-swift waits 1.28 s.
pub(super) const PATIENCE: Duration = Duration::secs(2);

/// Failed attempts with the same words that are looked at, the latest first.
const CANDIDATES: usize = 1_000;

/// A command of an application.
#[derive(Debug)]
pub(super) struct Command<'a> {
    /// In order, and at least one. All but the last have failed.
    pub attempts: Vec<&'a Attempt<'a>>,
    /// Whether its client repeats commands of its kind word for word, as with `INCR visits` in a loop.
    /// Then a second attempt may have been a second command.
    pub is_habit: bool,
}

impl<'a> Command<'a> {
    pub(super) fn last(&self) -> &'a Attempt<'a> {
        self.attempts[self.attempts.len() - 1]
    }
}

/// Who says what. Connections without a name may all be one client's.
type Saying<'a> = (Option<&'a Word>, CommandKind, &'a [Word]);

/// The commands, in the order in which they were issued.
pub(super) fn commands<'a>(
    transcript: &'a Transcript,
    attempts: &'a [Attempt<'a>],
) -> Vec<Command<'a>> {
    let label = |attempt: &Attempt| transcript.connection(attempt.connection).client.label();
    let saying = |attempt: &Attempt<'a>| (label(attempt), attempt.kind, attempt.words);
    let sender = |attempt: &Attempt| label(attempt).ok_or(attempt.connection);
    let habits = habits(attempts, saying);
    let mut previous = BTreeMap::new();
    let overlapping = attempts.iter().filter(|attempt| {
        let before: Option<&Attempt> = previous.insert(sender(attempt), attempt);
        before.is_some_and(|before| before.overlaps(attempt))
    });
    // That such a client goes on with other commands does not mean that it has given up on one.
    let concurrent: BTreeSet<_> = overlapping.map(sender).collect();
    let mut commands: Vec<Command> = Vec::new();
    let mut failed: BTreeMap<Saying, Vec<usize>> = BTreeMap::new();
    let mut last_issue = BTreeMap::new();
    for attempt in attempts {
        let is_habit = habits.contains(&(label(attempt), attempt.kind));
        let is_resent = |earlier: &Attempt| {
            let Some((ended, fate)) = earlier.ended.filter(|(ended, _)| *ended < attempt.begun)
            else {
                return false;
            };
            let went_on = last_issue
                .get(&sender(earlier))
                .is_some_and(|at| *at > ended);
            let is_prompt = attempt.begun.at.since(ended.at) <= PATIENCE;
            let followed = matches!(fate, Fate::Redirected(to) if follows(transcript, attempt, to));
            !is_habit
                || !went_on
                || (is_prompt && (followed || concurrent.contains(&sender(earlier))))
        };
        let resent = failed.get_mut(&saying(attempt)).and_then(|failed| {
            let latest = failed.iter().enumerate().rev().take(CANDIDATES);
            let fitting = latest.filter(|(_, place)| is_resent(commands[**place].last()));
            // One of its own sender is the likeliest.
            let is_foreign = |place: usize| sender(commands[place].last()) != sender(attempt);
            let (index, _) = fitting.min_by_key(|(_, place)| is_foreign(**place))?;
            Some(failed.remove(index))
        });
        let place = resent.unwrap_or_else(|| {
            last_issue.insert(sender(attempt), attempt.begun);
            commands.push(Command {
                attempts: Vec::new(),
                is_habit,
            });
            commands.len() - 1
        });
        commands[place].attempts.push(attempt);
        if attempt.has_failed() {
            failed.entry(saying(attempt)).or_default().push(place);
        }
    }
    commands
}

/// Who says which kind of command again although it has not failed.
fn habits<'a>(
    attempts: &[Attempt<'a>],
    saying: impl Fn(&Attempt<'a>) -> Saying<'a>,
) -> BTreeSet<(Option<&'a Word>, CommandKind)> {
    let mut previous = BTreeMap::new();
    let anew = attempts.iter().filter(|attempt| {
        let before: Option<&Attempt> = previous.insert(saying(attempt), attempt);
        before.is_some_and(|before| !before.has_failed() || before.overlaps(attempt))
    });
    anew.map(&saying)
        .map(|(who, kind, _)| (who, kind))
        .collect()
}

/// Whether an attempt goes where a redirect pointed.
pub(super) fn follows(transcript: &Transcript, attempt: &Attempt, redirect: Redirect) -> bool {
    let connection = transcript.connection(attempt.connection);
    connection.client.address == redirect.to
        || connection.node.map(AddressBook::of) == Some(redirect.to)
}
