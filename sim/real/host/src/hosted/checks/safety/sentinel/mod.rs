//! The safety rules of a Sentinel, judged from its connections, its configuration file and the
//! events in its log. The events are those that Sentinel documents for Pub/Sub.
//!
//! Each decision is compared with what that Sentinel had read before it. Section names refer to
//! Valkey's "High availability with Valkey Sentinel".

mod config_file;
mod configuration;
mod election;
mod links;
mod node_addresses;
mod replicas;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use rebound_engine::Time;
use rebound_kernel::FileId;

use self::config_file::SavedSentinelState;
use self::configuration::ConfigurationState;
use self::election::LeaderElectionState;
use self::links::{SentinelLinkDecoder, SentinelLinkMessage};
pub(super) use self::node_addresses::NodeAddressMap;
use self::replicas::MonitoredInstanceState;
use super::context::RuleContext;

/// The promises that a Sentinel has made to its peers. They outlast its process.
#[derive(Debug, Default)]
pub(super) struct SentinelPromises {
    /// The leader that it has voted for in each epoch.
    votes: BTreeMap<u64, String>,
    /// The highest epoch of a vote that was in the file when it was sent.
    saved_vote: u64,
}

/// The rules' state for one process of a Sentinel.
#[derive(Debug)]
pub(super) struct SentinelRules {
    /// The file at the end of the last iteration.
    previous_view: SavedSentinelState,
    /// The file now.
    saved: SavedSentinelState,
    pub(super) promises: SentinelPromises,
    nodes: NodeAddressMap,
    links: BTreeMap<FileId, SentinelLinkDecoder>,
    instances: MonitoredInstanceState,
    election: LeaderElectionState,
    configuration: ConfigurationState,
    /// True if its release need not adopt a configuration that only a node has relayed (PR 5826).
    pub(super) may_ignore_relayed_hellos: bool,
    /// True if its last log line was `+switch-master`.
    is_switching: bool,
    /// True if the rules have lost track of the Sentinel, and judge nothing more.
    pub(super) is_lost: bool,
}

impl SentinelRules {
    /// Starts to judge a process that loads `file`, if that monitors one primary.
    pub(super) fn new(
        file: &str,
        nodes: NodeAddressMap,
        promises: SentinelPromises,
        context: &mut RuleContext,
    ) -> Option<SentinelRules> {
        let saved = SavedSentinelState::parse(file, &nodes)?;
        let rules = SentinelRules {
            previous_view: saved.clone(),
            promises,
            nodes,
            links: BTreeMap::new(),
            instances: MonitoredInstanceState::default(),
            election: LeaderElectionState::new(saved.current_epoch),
            configuration: ConfigurationState::default(),
            may_ignore_relayed_hellos: false,
            is_switching: false,
            is_lost: false,
            saved,
        };
        rules.judge_loaded_file(context);
        Some(rules)
    }

    /// Returns the address of the primary in the file.
    pub(super) fn saved_primary(&self) -> SocketAddrV4 {
        self.saved.primary
    }

    pub(super) fn on_dialed(&mut self, socket: FileId, to: SocketAddrV4) {
        self.links.insert(
            socket,
            SentinelLinkDecoder::for_outgoing_link(self.nodes.identify(to)),
        );
    }

    pub(super) fn on_closed(&mut self, socket: FileId) {
        self.links.remove(&socket);
    }

    fn decode(
        &mut self,
        socket: FileId,
        bytes: &[u8],
        written: bool,
    ) -> (Option<SocketAddrV4>, Vec<SentinelLinkMessage>) {
        let link = self.links.entry(socket).or_default();
        let messages = link.decode(bytes, written, &self.nodes);
        self.is_lost |= messages.is_err();
        (link.dialed_address, messages.unwrap_or_default())
    }

    /// Handles bytes that the Sentinel has read from another server.
    pub(super) fn read(&mut self, socket: FileId, bytes: &[u8], context: &mut RuleContext) {
        let (dialed, messages) = self.decode(socket, bytes, false);
        for message in messages {
            match (message, dialed) {
                (SentinelLinkMessage::Hello(hello), _) => self.read_hello(&hello, true, context),
                (SentinelLinkMessage::RelayedHello(hello), _) => {
                    self.read_hello(&hello, !self.may_ignore_relayed_hellos, context);
                }
                (SentinelLinkMessage::Question(candidate, epoch), _) => {
                    self.election.read_question(candidate, epoch);
                }
                (SentinelLinkMessage::Answer { down, vote }, Some(peer)) => {
                    self.election.read_answer(peer, down, vote);
                }
                (SentinelLinkMessage::Info(text), Some(node)) => {
                    self.instances.read_info(node, &text, context.now);
                }
                (SentinelLinkMessage::Pong, Some(node)) => {
                    self.instances.read_pong(node, context.now)
                }
                _ => {}
            }
        }
    }

    /// Handles bytes that the Sentinel has written to another server.
    pub(super) fn on_bytes_written(
        &mut self,
        socket: FileId,
        bytes: &[u8],
        context: &mut RuleContext,
    ) {
        let (dialed, messages) = self.decode(socket, bytes, true);
        for message in messages {
            match (message, dialed) {
                (SentinelLinkMessage::Hello(hello), _) => self.judge_hello(&hello, context),
                (SentinelLinkMessage::Answer { down, vote }, _) => {
                    self.judge_answer(down, vote, context)
                }
                (SentinelLinkMessage::Promotion, Some(node)) => {
                    self.judge_promotion_command(node, context)
                }
                _ => {}
            }
        }
    }

    /// Handles the file after the Sentinel has replaced it.
    pub(super) fn on_file_saved(&mut self, file: &str) {
        match SavedSentinelState::parse(file, &self.nodes) {
            Some(saved) => self.saved = saved,
            None => self.is_lost = true,
        }
    }

    /// Handles a `SENTINEL FAILOVER` that the operator sends.
    pub(super) fn on_failover_requested(&mut self, coordinated: bool) {
        self.election.on_failover_requested(coordinated);
    }

    /// Notes that the process has not run between `since` and now.
    pub(super) fn resume(&mut self, since: Time, context: &RuleContext) {
        self.election.resume(since, context);
    }

    /// Handles a log line.
    pub(super) fn on_log_line(&mut self, text: &str, context: &mut RuleContext) {
        let words: Vec<&str> = text.split(' ').collect();
        self.judge_election_event(&words, context);
        let was_switching = std::mem::replace(&mut self.is_switching, words[0] == "+switch-master");
        match words[..] {
            ["+switch-master", _, _, _, ip, port] => {
                self.judge_switch(self.nodes.parse(ip, port), context);
                self.reset();
            }
            // `sentinelResetPrimaryAndChangeAddress` (8.0.1, sentinel.c) gives up after the event has
            // been logged, so the Sentinel keeps the state that the rules have just reset.
            ["Failed", "to", "resolve", ..] if was_switching => self.is_lost = true,
            ["+reset-master", ..] => self.reset(),
            ["-monitor", ..] => self.is_lost = true,
            [event, kind, _, ip, port, ..] => {
                if let Some(node) = self.nodes.parse(ip, port) {
                    self.judge_instance_event(event, kind, node, context);
                }
            }
            _ => {}
        }
    }

    /// Forgets what `sentinelResetPrimary` (9.1.2, sentinel.c:1528) forgets.
    fn reset(&mut self) {
        self.instances.reset();
        self.election.reset();
    }

    /// Judges what has changed in the file, once the Sentinel waits for events again.
    pub(super) fn end_iteration(&mut self, context: &mut RuleContext) {
        self.judge_saved_state(context);
        self.election.end_iteration();
    }
}
