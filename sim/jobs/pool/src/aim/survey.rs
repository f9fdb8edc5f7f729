//! The survey of a run: its clients' commands, and its choices around the milestones.

use std::collections::BTreeSet;
use std::ops::Range;

use rebound_engine::{ChosenValue, RandomChoiceName, SurveyScope, SurveyedChoice, Time};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::scenario::{ClientGroup, Plan};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::world::ScenarioRunner;

use super::milestones::Milestone;

/// The clients of a group are alike, so the first few stand for all.
const CLIENTS_PER_GROUP: u32 = 8;

const TOPICS: [&str; 10] = [
    "forward-delay",
    "backward-delay",
    "forward-losses",
    "backward-losses",
    "arrival",
    "happens",
    "begins",
    "lasts",
    "cron",
    "phase",
];

/// Returns the clients of `group` that are surveyed.
pub(super) fn surveyed_clients(group: &ClientGroup) -> Range<u32> {
    group.first_client..group.first_client + group.count.min(CLIENTS_PER_GROUP)
}

/// Returns the host that owns a choice, or that has opened its connection.
pub(super) fn initiator(subject: &str) -> &str {
    subject.split_once('>').map_or(subject, |(from, _)| from)
}

#[derive(Copy, Clone, Debug)]
pub(super) struct CommandTimes {
    pub issued: Time,
    /// [`Time::NEVER`] if it has not ended.
    pub ended: Time,
}

/// By client, and then by command number. A client that is not surveyed has `None`.
struct CommandLog(Vec<Option<Vec<CommandTimes>>>);

impl Sink for CommandLog {
    fn record(&mut self, record: &Record) {
        let Event::Client(client, event) = &record.event else {
            return;
        };
        let Some(commands) = &mut self.0[client.0 as usize] else {
            return;
        };

        if let ClientEvent::Issued { .. } = event {
            commands.push(CommandTimes {
                issued: record.at,
                ended: Time::NEVER,
            });
        } else if let ClientEvent::Ended { command, .. } = event
            && let Some(times) = commands.get_mut(*command as usize)
        {
            times.ended = record.at;
        }
    }
}

pub(super) struct Survey<'a> {
    pub plan: &'a Plan,
    pub seed: u64,
    pub milestones: &'a [Milestone],
    /// In order of time.
    pub choices: Vec<SurveyedChoice>,
    commands: CommandLog,
}

impl<'a> Survey<'a> {
    /// Repeats the run that has had `milestones`.
    pub fn run(
        runner: &mut ScenarioRunner,
        plan: &'a Plan,
        (seed, chosen): (u64, &[ChosenValue]),
        milestones: &'a [Milestone],
    ) -> Survey<'a> {
        let mut commands = CommandLog(vec![None; plan.clients() as usize]);
        for client in plan.groups.iter().flat_map(surveyed_clients) {
            commands.0[client as usize] = Some(Vec::new());
        }

        let others = (0..plan.clients()).filter(|client| commands.0[*client as usize].is_none());
        let others: BTreeSet<String> = others.map(|it| plan.client_name(ClientId(it))).collect();
        let scope = SurveyScope {
            instants: milestones.iter().map(|milestone| milestone.at).collect(),
            topics: &TOPICS,
            has_subject: Box::new(move |subject| !others.contains(initiator(subject))),
        };

        let (_, choices) = runner.survey(seed, chosen, scope, &mut commands);
        Survey {
            plan,
            seed,
            milestones,
            choices,
            commands,
        }
    }

    pub fn commands_of(&self, client: ClientId) -> &[CommandTimes] {
        self.commands.0[client.0 as usize].as_deref().unwrap_or(&[])
    }

    /// Returns the first choice of `subject` about `what`.
    pub fn first_choice(&self, subject: &str, what: &str) -> Option<&SurveyedChoice> {
        let is_wanted = |name: &RandomChoiceName| name.what == what && name.subject == subject;
        self.choices.iter().find(|choice| is_wanted(&choice.name))
    }
}
