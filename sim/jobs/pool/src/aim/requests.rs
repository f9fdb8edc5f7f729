//! Aims that move a client's next request to a milestone.

use rebound_engine::{ChoiceValue, ChosenValue, Duration, Time};
use rebound_sim::client::{ClientId, ClientSpec, WorkloadPace};
use rebound_sim::scenario::{ClientGroup, Plan};
use rebound_sim::valkey::NodeId;

use super::coincidence::{Coincidence, Family, UnlikelyEvent, choose, one_in};
use super::milestones::{Milestone, WatchedRequest};
use super::moments::{Moment, moments};
use super::survey::{Survey, surveyed_clients};

/// The keys of a workload that are tried, to find one of a milestone's slots.
pub(super) const MAX_KEYS: u32 = 20_000;

/// The moments that are tried for each kind of request.
const MAX_MOMENTS: usize = 40;

/// A request that arrives this near to its moment has met it.
const TOLERANCE: Duration = Duration::micros(1);

/// A new client's first request arrives after a connection's handshake and the library's own.
const ONE_WAY_TRIPS_OF_START: u64 = 5;

/// The pause before a command, which a random choice decides.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pause {
    /// The topic and the number of that choice.
    choice: (&'static str, u32),
    since: Time,
    /// The inclusive bounds of its distribution.
    range: (Duration, Duration),
}

/// A command whose time is chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AimedRequest {
    pub watched: WatchedRequest,
    client: String,
    pause: Pause,
    /// The time from the end of the pause until the request reaches a server, as far as it is known.
    travel: Duration,
    /// The command's name in the workload's mix.
    name: &'static str,
    /// The choices of its kind and its key, where those matter.
    content: Vec<ChosenValue>,
}

impl AimedRequest {
    /// Returns the choices with which it arrives `at` this time, if its client can pause that long.
    pub fn choices(&self, at: Time) -> Option<Vec<ChosenValue>> {
        let length = Duration(at.0.checked_sub((self.pause.since + self.travel).0)?);
        let (shortest, longest) = self.pause.range;
        if length < shortest || length > longest {
            return None;
        }

        let (what, number) = self.pause.choice;
        let pause = choose(&self.client, what, number, ChoiceValue::Time(length));
        Some([pause].into_iter().chain(self.content.clone()).collect())
    }

    /// Returns it with a better travel time, unless it has arrived `at` its time.
    pub fn corrected(&self, at: Time, arrival: Option<Time>) -> Option<AimedRequest> {
        let travel = match arrival {
            Some(arrival) if arrival.0.abs_diff(at.0) <= TOLERANCE.0 => return None,
            Some(arrival) => Duration((arrival.0 + self.travel.0).checked_sub(at.0)?),
            // The server may have been down by then.
            None => self.travel.times(4),
        };
        Some(AimedRequest {
            travel,
            ..self.clone()
        })
    }

    /// The same request draws the same delays, whenever it is sent.
    pub fn learn_from(&mut self, other: &AimedRequest) {
        if self.watched == other.watched && self.content == other.content {
            self.travel = other.travel;
        }
    }

    /// Returns a clause and its time, for the run in which it was aimed `at` a time.
    pub fn describe(&self, plan: &Plan, at: Time, arrival: Option<Time>) -> (String, Time) {
        let client = plan.names().quoted().host(self.watched.host);
        let name = self.name.to_uppercase();
        match arrival {
            Some(arrival) => (format!("the {name} of {client} reaches a server"), arrival),
            None => (
                format!("{client} issues its {name}"),
                Time(at.0 - self.travel.0),
            ),
        }
    }
}

/// One command of a workload's mix.
#[derive(Copy, Clone)]
struct MixEntry {
    name: &'static str,
    /// The lowest value of the choice `kind` that selects it.
    value: u64,
    weight: u64,
    total_weight: u64,
}

fn mix_entries(group: &ClientGroup) -> Vec<MixEntry> {
    let shares = || group.workload.mix.shares().filter(|(_, it)| *it > 0);
    let total_weight = shares().map(|(_, weight)| u64::from(weight)).sum();

    let mut entries = Vec::new();
    let mut value = 0;
    for (name, weight) in shares() {
        let weight = u64::from(weight);
        entries.push(MixEntry {
            name,
            value,
            weight,
            total_weight,
        });
        value += weight;
    }
    entries
}

/// The next command of a client, whatever it is.
struct NextCommand {
    client: ClientId,
    command: u32,
    pause: Pause,
    travel: Duration,
    /// The mean time between two such commands of the whole group.
    interval: Duration,
}

/// A function that finds the command of a client which can arrive at a time.
type CommandFinder<'a> = fn(&GroupAims<'a>, ClientId, Time) -> Option<NextCommand>;

struct GroupAims<'a> {
    survey: &'a Survey<'a>,
    group: &'a ClientGroup,
    spec: &'a ClientSpec,
    /// The median delay of a request.
    one_way: Duration,
}

/// Returns two families for each command of each group: of running clients, and of new ones.
pub(super) fn families(survey: &Survey<'_>, specs: &[ClientSpec]) -> Vec<Family> {
    let plan = survey.plan;
    let mut families = Vec::new();
    for (group, spec) in plan.groups.iter().zip(specs) {
        let client = ClientId(group.first_client);
        let server = plan.addresses.node(plan.start_of(client));
        let server = plan.node_host(server.unwrap_or(NodeId(0)));
        let [forward, _] = plan.path_profiles(plan.client_host(client), server);
        let aims = GroupAims {
            survey,
            group,
            spec,
            one_way: forward.latency.sample(1 << 63),
        };

        let mut moments = moments(survey.milestones, survey.seed, aims.one_way.times(2));
        moments.retain(|moment| moment.at < plan.limits.load_until);
        moments.truncate(MAX_MOMENTS);
        for entry in mix_entries(group) {
            families.push(aims.family(&moments, entry, GroupAims::after_pause));
            families.push(aims.family(&moments, entry, GroupAims::after_start));
        }
    }
    families
}

impl<'a> GroupAims<'a> {
    fn family(&self, moments: &[Moment], entry: MixEntry, find: CommandFinder<'a>) -> Family {
        // Clients of one group can start at different nodes, so each seed prefers another.
        let mut clients: Vec<ClientId> = surveyed_clients(self.group).map(ClientId).collect();
        let first = self.survey.seed as usize % clients.len().max(1);
        clients.rotate_left(first);

        let aim_at = |moment: &Moment| {
            let mut commands = clients.iter().filter_map(|it| find(self, *it, moment.at));
            commands.find_map(|command| self.coincidence(command, entry, moment))
        };
        moments.iter().filter_map(aim_at).collect()
    }

    /// Finds the first command of a client that starts just in time.
    fn after_start(&self, client: ClientId, _: Time) -> Option<NextCommand> {
        let (earliest, latest) = self.group.arrive;
        let is_closed = matches!(self.group.workload.pace, WorkloadPace::Closed { .. });
        (is_closed && earliest < latest).then(|| NextCommand {
            client,
            command: 0,
            pause: Pause {
                choice: ("arrival", 1),
                since: Time::ZERO,
                range: (earliest.since(Time::ZERO), latest.since(Time::ZERO)),
            },
            travel: self.one_way.times(ONE_WAY_TRIPS_OF_START),
            interval: Duration(latest.since(earliest).0 / u64::from(self.group.count)),
        })
    }

    /// Finds the command that follows the pause in which a client is, shortly before `at`.
    fn after_pause(&self, client: ClientId, at: Time) -> Option<NextCommand> {
        let workload = &self.group.workload;
        let commands = self.survey.commands_of(client);
        let pipeline = usize::from(workload.pipeline);

        let issued = commands.partition_point(|it| it.issued + self.one_way < at);
        // A client that has used up its commands must pause longer before its last ones.
        let limit = workload.commands.unwrap_or(u64::MAX).saturating_sub(1);
        let next = issued.min(usize::try_from(limit).unwrap_or(usize::MAX)) / pipeline * pipeline;
        let previous = &commands[next.saturating_sub(pipeline)..next];

        let (choice, since, mean, senders) = match workload.pace {
            WorkloadPace::Closed { workers, think } => {
                // A pipeline's first command draws the pause that follows its last reply.
                let ended = previous.iter().map(|it| it.ended).max();
                let ended = ended.filter(|ended| *ended < at)?;
                (("think", next - pipeline + 1), ended, think, workers)
            }
            WorkloadPace::Open { every, .. } => {
                let last = previous.first().map(|it| it.issued);
                let since = last.or_else(|| self.start_time(client))?;
                (("gap", next / pipeline + 1), since, every, 1)
            }
        };

        let senders = u64::from(self.group.count) * u64::from(senders);
        let mut interval = Duration(mean.0 / senders.max(1));
        if next + pipeline <= issued {
            // The density of an exponential distribution halves with every 0.7 of its mean.
            let halvings = at.0.saturating_sub(since.0) * 10 / mean.times(7).0.max(1);
            interval = Duration(interval.0.saturating_mul(1 << halvings.min(32)));
        }

        Some(NextCommand {
            client,
            command: u32::try_from(next).ok()?,
            pause: Pause {
                choice: (choice.0, u32::try_from(choice.1).ok()?),
                since,
                range: (Duration(1), self.spec.think.longest()),
            },
            travel: self.one_way,
            interval,
        })
    }

    fn start_time(&self, client: ClientId) -> Option<Time> {
        let name = self.survey.plan.client_name(client);
        match self.survey.first_choice(&name, "arrival")?.value {
            ChoiceValue::Time(offset) => Some(Time::ZERO + offset),
            ChoiceValue::Number(_) => None,
        }
    }

    /// Makes `next` the command `entry`, with a key that the moment's milestone concerns.
    fn coincidence(
        &self,
        next: NextCommand,
        entry: MixEntry,
        moment: &Moment,
    ) -> Option<Coincidence> {
        let plan = self.survey.plan;
        let client = plan.client_name(next.client);
        let number =
            |what, value| choose(&client, what, next.command + 1, ChoiceValue::Number(value));

        let mut content = Vec::new();
        let mut interval = u128::from(next.interval.0);
        if entry.weight < entry.total_weight {
            content.push(number("kind", entry.value));
            interval = interval * u128::from(entry.total_weight) / u128::from(entry.weight);
        }

        let keys = self.concerned_keys(next.client, entry, &moment.milestone);
        let all_keys = self.group.workload.keys.min(MAX_KEYS);
        if let Some(keys) = keys.filter(|keys| keys.len() < all_keys as usize) {
            let key = keys.get(self.survey.seed as usize % keys.len().max(1))?;
            content.push(number("key", u64::from(*key)));
            interval = interval * u128::from(all_keys) / keys.len() as u128;
        }

        let request = AimedRequest {
            watched: WatchedRequest {
                host: plan.client_host(next.client),
                command: next.command,
            },
            client,
            pause: next.pause,
            travel: next.travel,
            name: entry.name,
            content,
        };
        request.choices(moment.at)?;
        Some(Coincidence {
            event: UnlikelyEvent::Request(request),
            at: moment.at,
            milestone: Some(moment.milestone),
            one_in: one_in(moment.width, Duration(u64::try_from(interval).ok()?)),
        })
    }

    /// Returns the values of the choice `key` that `milestone` concerns, if keys have slots.
    fn concerned_keys(
        &self,
        client: ClientId,
        entry: MixEntry,
        milestone: &Milestone,
    ) -> Option<Vec<u32>> {
        let mut keys = Vec::new();
        for key in 0..self.group.workload.keys.min(MAX_KEYS) {
            let slot = self.spec.slot_of_choices(client, entry.value, key)?;
            if milestone.concerns(self.survey.plan, slot) {
                keys.push(key);
            }
        }
        Some(keys)
    }
}
