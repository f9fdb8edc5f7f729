//! An executed run of real clients with all conclusions about it, in the form that a plan holds.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::client::ClientId;
use rebound_sim::observed::{Attribution, ObservedRun, UnjudgedRun};
use rebound_sim::results::Owner;
use rebound_sim::scenario::external_clients::{ClientExitState, ExternalClients, RecordedClients};
use rebound_sim::scenario::programs::busy_loop::BusyLoop;
use rebound_sim::scenario::programs::requests::{DroppedJob, ProgramRequest};
use rebound_sim::scenario::programs::wire_state::{LostSetting, SlotMapAnswer};
use rebound_sim::scenario::wire_evidence::{
    ClientStall, ObservedHop, OvertakenCommand, SubscriberSilence,
};
use rebound_sim::scenario::wire_log::WireLog;
use rebound_sim::trace::ClientOutage;
use rebound_sim::valkey::{CommandKind, ExternalRequestId, HashSlot, NodeId, WriteId};

use super::commands::ClientCommands;
use super::duplicates::JudgedResends;
use super::history::SessionOperationHistory;
use super::resends::MAX_RESEND_DELAY;
use super::service::{ServiceFindings, refusals};
use super::surviving_writes::SurvivingWrites;
use super::unanswered::REPLY_TIME;
use super::{
    coverage, dropped_jobs, lost_settings, messages, outages, overload, overtaken, redirects,
    slot_maps, untouched,
};
use crate::bridge::{ModelledRequestState, RealClientBridge, ReplayClientIo};
use crate::classify::ReplyMeaning;
use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::observer::{AttemptId, RequestAttempt, TrafficObserver};
use crate::step::TimedClientSocketAction;

/// A run of real clients that has been executed and observed.
#[derive(Debug)]
pub(crate) struct JudgedRecording {
    config: SessionConfig,
    /// The path and the steps of a session of `serve`. Programs have neither.
    pub session: (String, Vec<TimedClientSocketAction>),
    /// See [`RecordedClients::program_digest`].
    pub program_digest: Option<String>,
    pub cut_short: Option<String>,
    pub commands: Arc<ClientCommands>,
    pub observed: ObservedRun,
    busy_loops: Vec<BusyLoop>,
    lost_settings: Vec<LostSetting>,
    stalls: Vec<ClientStall>,
    overtaken: Vec<OvertakenCommand>,
    silences: Vec<SubscriberSilence>,
    refusals: Vec<(NodeId, Time)>,
    /// See [`confirmations`].
    confirmations: BTreeMap<(u32, AttemptId), bool>,
    /// See [`SurvivingWrites::surviving_originals`].
    surviving_originals: BTreeMap<WriteId, WriteId>,
    ordinary_dial_counts: Vec<u32>,
    channels: BTreeMap<u32, String>,
    unmodelled_commands: Option<String>,
}

/// Returns whether the writes before each `WAIT` were confirmed, by its connection and the number of
/// attempts before it.
///
/// A wait covers all earlier writes of its connection, so a retry can make up for a timeout. It
/// cannot after an error, which means that the node has been a replica in between.
fn confirmations(facts: &TrafficObserver) -> BTreeMap<(u32, AttemptId), bool> {
    let mut by_connection = BTreeMap::new();
    let mut by_wait = BTreeMap::new();
    for wait in facts.waits.values().rev() {
        let later = by_connection.entry(wait.connection).or_insert(false);
        *later = wait
            .is_satisfied
            .is_some_and(|is_satisfied| is_satisfied || *later);
        by_wait.insert((wait.connection, wait.attempts_before), *later);
    }
    by_wait
}

impl JudgedRecording {
    /// Draws all conclusions from the traffic and the final state of a run.
    pub(crate) fn new(
        config: &SessionConfig,
        facts: TrafficObserver,
        model: &ModelledRequestState,
        run: UnjudgedRun,
    ) -> JudgedRecording {
        let plan = &*config.plan;
        let mut all = ClientCommands::of(config, facts);
        all.overtaken = overtaken::find(plan, &all);
        let overtaken = overtaken::commands(plan, &all);
        let mut service = ServiceFindings::of(plan, &all);
        let missed = messages::find_missed(plan, &all, &service.stalls);
        service.add_subscribers(&all, &missed);

        all.unacknowledged = service.unacknowledged;
        all.programs_with_calls = service.programs_with_calls;
        // A history renumbers keys and writes, which would collide with those of modelled clients.
        // Those take the first client IDs, so there are none if the real ones start at zero.
        if all.client_id(0) == ClientId(0) {
            all.history = SessionOperationHistory::of(&all, &model.store);
        }

        let (busy_loops, endless_loop) = overload::find_loops(config, &all.facts);
        let cut_short = coverage::describe_early_end(config, &all);
        let mut unjudged = coverage::find_idle_programs(config, &all);
        // A fault that has held up a program has touched it, whatever it was aimed at.
        let is_long =
            |outage: &ClientOutage| !outage.has_ended || outage.until > outage.since + REPLY_TIME;
        if cut_short.is_none()
            && !service.outages.iter().any(is_long)
            && service.stalls.iter().all(|stall| !stall.is_stand_in)
            && let Some(finding) = untouched::find(plan, &all)
        {
            unjudged.push(finding);
        }
        let owned_by = |owner| move |finding| (finding, Attribution::To(owner));
        let mut findings: Vec<_> = unjudged.into_iter().map(owned_by(Owner::Unknown)).collect();

        findings.extend(endless_loop.map(owned_by(Owner::Client)));

        let writes = SurvivingWrites::new(plan, &all, &run);
        let resends = JudgedResends::of(plan, &all, &writes);
        findings.extend(resends.findings);
        findings.extend(
            writes
                .find_lost_pops()
                .chain(service.unexecuted_writes)
                .map(owned_by(Owner::Client)),
        );
        let surviving_originals = writes.surviving_originals();
        all.add_records(resends.records);
        let traffic = coverage::count_traffic(plan, &all, &missed, &overtaken, resends.unjudged);
        findings.extend(missed.findings);

        let commands = Arc::new(all);
        JudgedRecording {
            config: config.clone(),
            session: Default::default(),
            program_digest: None,
            cut_short,
            busy_loops,
            lost_settings: lost_settings::find(plan, &commands),
            stalls: service.stalls,
            overtaken,
            silences: missed.silences,
            refusals: refusals(plan, &commands),
            confirmations: confirmations(&commands.facts),
            surviving_originals,
            ordinary_dial_counts: coverage::ordinary_dial_counts(plan, &commands, &service.outages),
            channels: model
                .store
                .channels()
                .map(|(number, name)| (number, name.to_string()))
                .collect(),
            unmodelled_commands: model.list_unmodelled(),
            observed: ObservedRun {
                run,
                commands: commands.clone(),
                outages: service.outages,
                failed_calls: service.failed_calls,
                unrecorded_duplicates: resends.unrecorded,
                lost_messages: missed.losses.iter().map(|loss| loss.published_at).collect(),
                findings,
                traffic,
                control_log: None,
            },
            commands,
        }
    }

    fn last_attempt(&self, client: ClientId, command: u32) -> Option<&RequestAttempt> {
        Some(
            self.commands
                .facts
                .attempt(self.commands.numbered(client, command)?.last),
        )
    }
}

impl RecordedClients for JudgedRecording {
    fn guests(&self) -> Box<dyn ExternalClients + '_> {
        Box::new(RealClientBridge::new(
            &self.config,
            ReplayClientIo::of(&self.session.1),
        ))
    }

    fn observed_run(&self) -> Option<&dyn Any> {
        Some(&self.observed)
    }

    fn program_digest(&self) -> Option<&str> {
        self.program_digest.as_deref()
    }

    fn file(&self) -> &str {
        &self.session.0
    }

    fn request(&self, call: ExternalRequestId) -> Option<&str> {
        self.commands.facts.texts.request(call)
    }

    fn reply(&self, call: ExternalRequestId) -> Option<&str> {
        self.commands.facts.texts.reply(call)
    }

    fn stored(&self, write: WriteId) -> Option<WriteId> {
        let write = self.commands.history.to_server_write_id(write)?;
        Some(*self.surviving_originals.get(&write).unwrap_or(&write))
    }

    fn is_confirmed_by_wait(&self, client: ClientId, command: u32) -> Option<bool> {
        let id = self.commands.numbered(client, command)?.last;
        let connection = self.commands.facts.attempt(id).connection;
        let mut later = self
            .confirmations
            .range((connection, id + 1)..=(connection, AttemptId::MAX));
        later.next().map(|(_, is_confirmed)| *is_confirmed)
    }

    fn command_name(&self, client: ClientId, command: u32) -> Option<&str> {
        let attempt = self.last_attempt(client, command)?;
        if attempt.kind == CommandKind::Exec {
            return None;
        }
        self.request(attempt.request)?.split(' ').next()
    }

    fn connection_end(&self, peer: HostId, dialled_at: Time) -> Option<Time> {
        let plan = &self.config.plan;
        let facts = &self.commands.facts;
        let connections = &facts.connections;
        let count = connections.partition_point(|connection| connection.opened_at <= dialled_at);

        let mut to_peer = connections[..count].iter().rev().filter(|connection| {
            let sentinel = plan.sentinel_listening(connection.address);
            sentinel.is_some_and(|id| plan.sentinel_host(id) == peer)
                || connection.node.is_some_and(|id| plan.node_host(id) == peer)
        });
        let last = to_peer.next()?;
        let simultaneous = to_peer.take_while(|other| other.opened_at == last.opened_at);
        let dials = simultaneous.chain([last]);
        dials.map(|dial| facts.end_of(dial)).max()
    }

    fn topology_queries(&self, client: ClientId) -> Vec<Time> {
        let all = &self.commands;
        let facts = &all.facts;
        // A library may ask on a connection with another name, which counts as another client.
        let processes = all.processes_of(client);

        let is_cluster = self.config.plan.cluster.is_some();
        let queries = facts.topology_queries.iter().filter(|(number, _)| {
            let connection = facts.connection(*number);
            // Some libraries probe any node with `CLUSTER SLOTS`, to find out the server's mode.
            let can_answer = is_cluster || connection.server_kind == ServerKind::Sentinel;
            can_answer && processes.contains(&(connection.program, connection.process))
        });
        queries.map(|(_, at)| *at).collect()
    }

    fn program_requests(&self) -> Vec<ProgramRequest> {
        let all = &self.commands;
        all.facts
            .attempts
            .iter()
            .filter(|attempt| attempt.is_complete)
            .map(|attempt| ProgramRequest {
                client: Some(all.client_id(all.owner_of(attempt))),
                ..all.facts.describe(attempt)
            })
            .collect()
    }

    fn slot_maps(&self, client: ClientId, shard: NodeId, until: Time) -> Vec<SlotMapAnswer> {
        let plan = &self.config.plan;
        let all = &self.commands;
        if all.facts.slot_maps.is_empty() {
            return Vec::new();
        }

        let last = all.facts.attempts.iter().rfind(|attempt| {
            attempt.begun <= until
                && all.client_id(all.owner_of(attempt)) == client
                && outages::shard_of(plan, attempt) == Some(shard)
        });
        match last {
            Some(attempt) => slot_maps::answers_for(plan, &all.facts, attempt),
            None => Vec::new(),
        }
    }

    fn lost_settings(&self) -> &[LostSetting] {
        &self.lost_settings
    }

    fn wire_log(&self, client: Option<ClientId>, command: Option<u32>) -> WireLog {
        super::wire_log::of(&self.config.plan, &self.commands, client, command)
    }

    fn ignored_redirects(&self) -> Vec<ProgramRequest> {
        redirects::find_ignored(&self.commands)
            .into_iter()
            .map(|attempt| self.commands.facts.describe(attempt))
            .collect()
    }

    fn dropped_jobs(&self) -> Vec<DroppedJob> {
        dropped_jobs::find(&self.commands.facts)
    }

    fn command_request(&self, client: ClientId, command: u32) -> Option<ProgramRequest> {
        Some(
            self.commands
                .facts
                .describe(self.last_attempt(client, command)?),
        )
    }

    fn written_keys(&self, client: ClientId, command: u32) -> Vec<String> {
        let facts = &self.commands.facts;
        let Some(command) = self.commands.numbered(client, command) else {
            return Vec::new();
        };

        let attempts = self.commands.attempts_of(command);
        let executions = attempts.iter().filter_map(|id| facts.executions.get(id));
        let writes = executions
            .flat_map(|execution| &execution.parts)
            .filter(|part| part.meaning != ReplyMeaning::Read);
        let requests = writes.map(|part| part.request);

        let last = facts.attempt(command.last);
        let whole = (last.kind != CommandKind::Exec).then_some(last.request);
        let keys = requests.chain(whole).filter_map(|id| facts.texts.key(id));
        keys.unique().map(str::to_owned).collect()
    }

    fn command_key(&self, client: ClientId, command: u32) -> Option<&str> {
        let attempt = self.last_attempt(client, command)?;
        let is_key = attempt.slot.is_some() && !attempt.kind.is_sharded_pubsub();
        if !is_key {
            return None;
        }
        self.commands.facts.texts.key(attempt.request)
    }

    fn command_error(&self, client: ClientId, command: u32) -> Option<&str> {
        self.commands
            .facts
            .error_of(self.last_attempt(client, command)?)
    }

    fn command_hops(&self, client: ClientId, command: u32) -> &[ObservedHop] {
        let path = self.commands.path_of(client, command);
        path.map_or(&[], |path| &path.hops)
    }

    fn is_broadcast_part(&self, client: ClientId, command: u32) -> bool {
        self.last_attempt(client, command)
            .is_some_and(|attempt| attempt.broadcast_slot.is_some())
    }

    fn is_followed_by_identical(&self, client: ClientId, command: u32) -> bool {
        let all = &self.commands;
        let Some(last) = self.last_attempt(client, command) else {
            return false;
        };

        all.facts.attempts.iter().any(|later| {
            later.fingerprint == last.fingerprint
                && all.owner_of(later) == all.owner_of(last)
                && (last.ended..last.ended + MAX_RESEND_DELAY).contains(&later.begun)
        })
    }

    fn command_slot(&self, client: ClientId, command: u32) -> Option<HashSlot> {
        self.last_attempt(client, command)?.shard_slot()
    }

    fn ordinary_dial_count(&self, client: ClientId) -> u32 {
        let index = client.0.checked_sub(self.commands.client_id(0).0);
        index.map_or(0, |index| self.ordinary_dial_counts[index as usize])
    }

    fn refusals(&self) -> &[(NodeId, Time)] {
        &self.refusals
    }

    fn busy_loops(&self) -> &[BusyLoop] {
        &self.busy_loops
    }

    fn stalls(&self) -> &[ClientStall] {
        &self.stalls
    }

    fn overtaken_commands(&self) -> &[OvertakenCommand] {
        &self.overtaken
    }

    fn subscriber_silences(&self) -> &[SubscriberSilence] {
        &self.silences
    }

    fn unmodelled_commands(&self) -> Option<&str> {
        self.unmodelled_commands.as_deref()
    }

    fn key(&self, key: u32) -> Option<&str> {
        self.commands
            .history
            .keys
            .get(key as usize)
            .map(String::as_str)
    }

    fn channel(&self, channel: u32) -> Option<&str> {
        self.channels.get(&channel).map(String::as_str)
    }

    fn departures(&self) -> &[ClientExitState] {
        &self.commands.departures
    }

    fn cut_short(&self) -> Option<&str> {
        self.cut_short.as_deref()
    }
}
