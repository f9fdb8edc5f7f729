//! Extracts the test script from a recording of standalone servers: its faults, its admin commands
//! and the conditions that it waited for.
//!
//! Playback times each step relative to the last wait before it, not by its absolute time, so that
//! the model may take its own time to reach each condition.

use rebound_engine::{Duration, Time};
use rebound_host::server_log::ReplicationLogEvent;
use rebound_sim::scenario::quoted;
use rebound_sim::valkey::{Command, FailoverState, NodeId, Role};

use super::command_parser::RecordedCommandParser;
use crate::recording::error::RecordingError;
use crate::recording::node_table::NodeTable;
use crate::recording::traffic::{connection_openers, recorded_handshakes};
use crate::recording::{
    ProxyDirection, RecordedEvent, RecordingFileLine, length, time_from_millis,
};

/// A condition that the script waits for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ScriptWaitCondition {
    /// There are replicas, and the link of each is up.
    Paired,
    /// A server has this failover state.
    Failover(NodeId, FailoverState),
    /// A server has this role.
    Role(NodeId, Role),
    /// A server's link to its primary is up.
    Linked(NodeId),
    /// A replica is online at its primary. For a primary, all of its replicas are.
    Online(NodeId),
    /// A handshake has reached this many requests and replies.
    Handshake {
        from: NodeId,
        to: NodeId,
        asked: usize,
        answered: usize,
    },
    /// `PSYNC … FAILOVER` has been sent.
    PsyncFailover,
}

/// An action of the script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptAction {
    /// Starts a server.
    Start {
        node: NodeId,
        /// The primary in its configuration file.
        primary: Option<NodeId>,
        /// True for a restart.
        again: bool,
    },
    /// Sends an operator's command.
    Command {
        node: NodeId,
        text: String,
        /// The parsed command, or the reason that the model does not support it.
        command: Result<Command, String>,
        /// True if it is sent on a new connection.
        new_connection: bool,
    },
    /// Makes a node's proxy hold these directions.
    Hold(NodeId, Vec<ProxyDirection>),
    /// Releases held directions.
    Release(NodeId, Vec<ProxyDirection>),
    /// Breaks a connection at a proxy. Data that the proxy has seen and does not hold was
    /// forwarded.
    Cut {
        /// The server behind the proxy.
        node: NodeId,
        /// The node that opened the connection, or `None` for all connections.
        from: Option<NodeId>,
    },
    /// Sets whether a node's proxy refuses connections.
    Refuse(NodeId, bool),
    /// Sets whether a node's proxy resets connections as soon as they are established.
    Reject(NodeId, bool),
    /// Sets the extra latency of one direction of a node's proxy.
    Delay(NodeId, ProxyDirection, Duration),
    /// Stops or resumes a process.
    Stop(NodeId, bool),
    /// Kills a process.
    Kill(NodeId),
    /// Sends the commands of a client that the recording omits.
    Inject(NodeId, Vec<Command>),
    /// Ends the playback.
    End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptStepKind {
    Wait(ScriptWaitCondition),
    Do(ScriptAction),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptStep {
    /// The time in the recording.
    pub at: Time,
    /// Zero-based index of its line in the recording.
    pub line: usize,
    pub what: ScriptStepKind,
}

/// A period in which a process was stopped by `SIGSTOP`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SigstopInterval {
    pub node: NodeId,
    pub from: Time,
    pub to: Time,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplayScript {
    /// The steps in order. The last one is always `End`.
    pub steps: Vec<ScriptStep>,
    /// The recorder's largest lag.
    pub lag: Duration,
    /// Awaited conditions that are unknown. Playback follows the clock there instead.
    pub unknown: Vec<String>,
}

impl ReplayScript {
    /// Reads the script of a recording.
    ///
    /// # Errors
    /// Fails if a step cannot be played back.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    pub fn of(
        recording: &[RecordingFileLine],
        servers: &NodeTable,
        reader: &mut RecordedCommandParser,
    ) -> Result<ReplayScript, RecordingError> {
        let mut script = ReplayScript::default();

        // Without `connect` lines, each command is taken to have a connection of its own.
        let is_operator_connect = |line: &RecordingFileLine| {
            line.who == "admin" && matches!(line.event, RecordedEvent::Connect { .. })
        };
        let connects_per_command = !recording.iter().any(is_operator_connect);
        let mut new_connection = true;

        for (index, line) in recording.iter().enumerate() {
            match line.who.as_str() {
                "lab" => script.read_recorder_line(recording, index, servers)?,
                "admin" => match &line.event {
                    RecordedEvent::Connect { .. } => new_connection = true,
                    RecordedEvent::Tx { node, cmd } => {
                        let act = ScriptAction::Command {
                            node: servers.require(node, index)?,
                            text: cmd.clone(),
                            command: reader.command(cmd),
                            new_connection: new_connection || connects_per_command,
                        };
                        new_connection = false;
                        script.push(line, index, ScriptStepKind::Do(act));
                    }
                    _ => {}
                },
                proxy => {
                    if let Some(node) = servers.behind_proxy(proxy) {
                        script.read_proxy_line(recording, index, servers, node);
                    }
                }
            }
        }

        let end = recording.iter().map(|line| time_from_millis(line.t)).max();
        script.steps.push(ScriptStep {
            at: end.unwrap_or_default(),
            line: recording.len().saturating_sub(1),
            what: ScriptStepKind::Do(ScriptAction::End),
        });
        Ok(script)
    }

    fn push(&mut self, line: &RecordingFileLine, index: usize, what: ScriptStepKind) {
        self.steps.push(ScriptStep {
            at: time_from_millis(line.t),
            line: index,
            what,
        });
    }

    /// Adds the step for a line of the recorder itself: a start, a signal, or the end of a wait.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read_recorder_line(
        &mut self,
        recording: &[RecordingFileLine],
        index: usize,
        servers: &NodeTable,
    ) -> Result<(), RecordingError> {
        let line = &recording[index];
        let what = match &line.event {
            RecordedEvent::Start { node, .. } => {
                let node = servers.require(node, index)?;
                let starts_node = |step: &ScriptStep| {
                    let act = step.act();
                    matches!(act, Some(ScriptAction::Start { node: other, .. }) if *other == node)
                };
                ScriptStepKind::Do(ScriptAction::Start {
                    node,
                    primary: configured_primary(&recording[index + 1..], servers, node),
                    again: self.steps.iter().any(starts_node),
                })
            }
            RecordedEvent::Paired => ScriptStepKind::Wait(ScriptWaitCondition::Paired),
            RecordedEvent::Mark { what } if what == "psync-failover-seen" => {
                ScriptStepKind::Wait(ScriptWaitCondition::PsyncFailover)
            }
            RecordedEvent::Mark { what } => match what.strip_suffix(" listens again") {
                Some(proxy) => {
                    let node = servers.behind_proxy(proxy).ok_or_else(|| {
                        RecordingError::at(index, quoted(what), "a proxy's name in it")
                    })?;
                    ScriptStepKind::Do(ScriptAction::Refuse(node, false))
                }
                // Any other mark only names a position in the script.
                None => return Ok(()),
            },
            RecordedEvent::Reached { node, what } => {
                match parse_condition(node, what, index, servers)? {
                    Some(wait) => ScriptStepKind::Wait(wait),
                    None => {
                        self.unknown.push(what.clone());
                        return Ok(());
                    }
                }
            }
            RecordedEvent::Signal { node, sig } => {
                let node = servers.require(node, index)?;
                ScriptStepKind::Do(match sig.as_str() {
                    "SIGSTOP" => ScriptAction::Stop(node, true),
                    "SIGCONT" => ScriptAction::Stop(node, false),
                    "SIGKILL" => ScriptAction::Kill(node),
                    _ => {
                        let found = format!("the signal {}", quoted(sig));
                        let expected = "SIGSTOP, SIGCONT or SIGKILL";
                        return Err(RecordingError::at(index, found, expected));
                    }
                })
            }
            RecordedEvent::End { loop_maxlag_ms } => {
                self.lag = length(*loop_maxlag_ms);
                return Ok(());
            }
            _ => return Ok(()),
        };

        self.push(line, index, what);
        Ok(())
    }

    /// Adds the actions for a line of the proxy in front of `node`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read_proxy_line(
        &mut self,
        recording: &[RecordingFileLine],
        index: usize,
        servers: &NodeTable,
        node: NodeId,
    ) {
        let line = &recording[index];
        let actions = match &line.event {
            RecordedEvent::PxHold { dirs, .. } => {
                let message = last_handshake_message(&recording[..index], servers, node, None);
                self.wait_for_message(message, recording, None);
                vec![ScriptAction::Hold(node, dirs.clone())]
            }
            RecordedEvent::PxRelease { dirs, .. } => {
                vec![ScriptAction::Release(node, dirs.clone())]
            }
            RecordedEvent::PxCut { link, why } => {
                let message =
                    last_handshake_message(&recording[..index], servers, node, Some(*link));
                // With `cutbefore`, the message itself was not forwarded.
                let withheld = if why == "cutbefore" { message } else { None };
                let hold = withheld.map(|held| ScriptAction::Hold(node, vec![held.direction]));
                self.wait_for_message(message, recording, hold);
                let from = connection_openers(recording, servers, node)
                    .get(link)
                    .copied();
                let mut actions = vec![ScriptAction::Cut { node, from }];
                if let Some(held) = withheld {
                    actions.push(ScriptAction::Release(node, vec![held.direction]));
                }
                actions
            }
            RecordedEvent::PxRefuse => vec![ScriptAction::Refuse(node, true)],
            RecordedEvent::PxListen => vec![ScriptAction::Refuse(node, false)],
            RecordedEvent::PxDelay { ms, .. } => [ProxyDirection::C2s, ProxyDirection::S2c]
                .map(|way| ScriptAction::Delay(node, way, length(*ms)))
                .into(),
            _ => return,
        };

        for action in actions {
            self.push(line, index, ScriptStepKind::Do(action));
        }
    }

    /// Inserts a wait for the handshake message that the next step reacted to, and `act` after it.
    fn wait_for_message(
        &mut self,
        message: Option<RecordedHandshakeStep>,
        recording: &[RecordingFileLine],
        act: Option<ScriptAction>,
    ) {
        let Some(message) = message else { return };
        let after = self.steps.partition_point(|step| step.line <= message.line);
        let step = |what| ScriptStep {
            at: time_from_millis(recording[message.line].t),
            line: message.line,
            what,
        };
        let steps = [
            Some(ScriptStepKind::Wait(message.condition)),
            act.map(ScriptStepKind::Do),
        ];
        let steps = steps.into_iter().flatten().map(step);
        self.steps.splice(after..after, steps);
    }

    /// Returns the time and index of the step that ends the initial sync.
    pub fn begin(&self) -> Option<(Time, usize)> {
        let waits =
            |step: &ScriptStep| step.what == ScriptStepKind::Wait(ScriptWaitCondition::Paired);
        let index = self.steps.iter().position(waits)?;
        Some((self.steps[index].at, index))
    }

    /// Returns the periods in which processes were stopped.
    pub(crate) fn sigstop_intervals(&self) -> Vec<SigstopInterval> {
        let mut stops: Vec<SigstopInterval> = Vec::new();
        for step in &self.steps {
            if let ScriptStepKind::Do(ScriptAction::Stop(node, stopped)) = step.what {
                let open =
                    |stop: &&mut SigstopInterval| stop.node == node && stop.to == Time::NEVER;
                match (stopped, stops.iter_mut().find(open)) {
                    (true, None) => stops.push(SigstopInterval {
                        node,
                        from: step.at,
                        to: Time::NEVER,
                    }),
                    (false, Some(stop)) => stop.to = step.at,
                    (true, Some(_)) | (false, None) => {}
                }
            }
        }
        stops
    }

    /// Inserts a write and a `WAIT` for each `REPLCONF GETACK` that no recorded command explains.
    pub(crate) fn ask_for_acknowledgements(
        &mut self,
        asked: &[(Time, NodeId)],
        reader: &mut RecordedCommandParser,
    ) {
        for (at, node) in asked {
            let commands = ["SET seed again", "WAIT 1 1000"];
            let commands = commands.map(|text| reader.command(text));
            if let [Ok(set), Ok(wait)] = commands {
                self.insert(*at, ScriptAction::Inject(*node, vec![set, wait]));
            }
        }
    }

    /// Inserts a write just before the operator's command at `at`. It stands in for the dropped
    /// client writes that the replica had not yet acknowledged.
    pub(crate) fn write_before(&mut self, at: Time, reader: &mut RecordedCommandParser) {
        let target = self.steps.iter().find_map(|step| {
            let Some(ScriptAction::Command { node, .. }) = step.act() else {
                return None;
            };
            (step.at == at).then_some(*node)
        });
        if let (Some(node), Ok(set)) = (target, reader.command("SET left out")) {
            let before = Time(at.0.saturating_sub(Duration::millis(2).0));
            self.insert(before, ScriptAction::Inject(node, vec![set]));
        }
    }

    /// Inserts an action that has no line of its own, after the steps up to `at`.
    pub(crate) fn insert(&mut self, at: Time, act: ScriptAction) {
        let index = self.steps.partition_point(|step| step.at <= at);
        // `End` stays last.
        let index = index.min(self.steps.len() - 1);
        let line = self.steps[index].line;
        let what = ScriptStepKind::Do(act);
        self.steps.insert(index, ScriptStep { at, line, what });
    }
}

/// A handshake message that a proxy saw.
#[derive(Copy, Clone)]
struct RecordedHandshakeStep {
    /// Zero-based index of its line in the recording.
    line: usize,
    direction: ProxyDirection,
    /// The condition that this message and all before it were sent.
    condition: ScriptWaitCondition,
}

/// Returns the last message at a proxy, on connection `of` or on any, if it is part of a handshake.
/// The proxy's next action may have been a reaction to it. Stream data arrives all the time and
/// triggers nothing.
fn last_handshake_message(
    before: &[RecordingFileLine],
    servers: &NodeTable,
    to: NodeId,
    of: Option<u32>,
) -> Option<RecordedHandshakeStep> {
    let message = before.iter().enumerate().rev().find_map(|(index, line)| {
        let RecordedEvent::Px { link, dir, .. } = &line.event else {
            return None;
        };
        let is_on_connection =
            servers.behind_proxy(&line.who) == Some(to) && of.is_none_or(|of| of == *link);
        is_on_connection.then_some((index, *link, *dir))
    });

    let (line, link, way) = message?;
    let handshake = |lines| Some(recorded_handshakes(lines, servers, to).remove(&link)?.1);
    if handshake(&before[..line])?.is_over() {
        return None;
    }

    let from = *connection_openers(before, servers, to).get(&link)?;
    let handshake = handshake(&before[..=line])?;
    let condition = ScriptWaitCondition::Handshake {
        from,
        to,
        asked: handshake.requests.len(),
        answered: handshake.replies.len(),
    };
    Some(RecordedHandshakeStep {
        line,
        direction: way,
        condition,
    })
}

/// Infers the primary in a server's configuration file from its first connection attempt or its
/// first `INFO`. Returns `None` if `REPLICAOF` or a failover comes first.
fn configured_primary(
    after: &[RecordingFileLine],
    servers: &NodeTable,
    node: NodeId,
) -> Option<NodeId> {
    for line in after {
        if let RecordedEvent::Tx { node: to, cmd } = &line.event
            && servers.node(to) == Some(node)
            && ["REPLICAOF", "SLAVEOF", "FAILOVER"]
                .iter()
                .any(|name| cmd.starts_with(name))
        {
            return None;
        }
        // Anything after a restart describes another process.
        if let RecordedEvent::Start { node: other, .. } = &line.event
            && servers.node(other) == Some(node)
        {
            return None;
        }

        if servers.node(&line.who) != Some(node) {
            continue;
        }
        if let RecordedEvent::Log { line } = &line.event {
            let event = ReplicationLogEvent::parse(line);
            if event == Some(ReplicationLogEvent::Demoted) {
                return None;
            }
            if let Some(ReplicationLogEvent::Connecting {
                to,
                is_reconnection: false,
            }) = event
                && let Some((_, port)) = to.rsplit_once(':')
            {
                return servers.at_port(port.parse().ok()?);
            }
        }
        if let RecordedEvent::Info { d } = &line.event
            && d.contains_key("role")
        {
            let port = d.get("master_port")?.as_str()?;
            return servers.at_port(port.parse().ok()?);
        }
    }
    None
}

/// Parses the condition of a `reached` line. Returns `None` if it is unknown.
fn parse_condition(
    node: &str,
    what: &str,
    index: usize,
    servers: &NodeTable,
) -> Result<Option<ScriptWaitCondition>, RecordingError> {
    use ScriptWaitCondition as Condition;
    let node = servers.require(node, index)?;

    // Some recordings repeat the node's name in the condition.
    let what = match what.split_once(' ') {
        Some((name, rest)) if servers.node(name) == Some(node) => rest,
        _ => what,
    };

    Ok(Some(match what {
        "waiting-for-sync" => Condition::Failover(node, FailoverState::WaitForSync),
        "in-progress" | "failover-in-progress" => {
            Condition::Failover(node, FailoverState::InProgress)
        }
        "no-failover" => Condition::Failover(node, FailoverState::NoFailover),
        "master" | "primary" => Condition::Role(node, Role::Primary),
        "slave" | "replica" | "is a replica" => Condition::Role(node, Role::Replica),
        "linked" => Condition::Linked(node),
        "online" | "replica online" => Condition::Online(node),
        _ => return Ok(None),
    }))
}

impl ScriptStep {
    /// Returns the step's action, or `None` if it is a wait.
    pub fn act(&self) -> Option<&ScriptAction> {
        match &self.what {
            ScriptStepKind::Do(act) => Some(act),
            ScriptStepKind::Wait(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(lines: &[&str]) -> Result<ReplayScript, RecordingError> {
        let lines: Vec<RecordingFileLine> = lines
            .iter()
            .map(|line| serde_json::from_str(line).expect("a line"))
            .collect();
        let servers = NodeTable::of(&lines)?;
        let mut reader = RecordedCommandParser::new(servers.addresses());
        ReplayScript::of(&lines, &servers, &mut reader)
    }

    const START: [&str; 2] = [
        r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}"#,
        r#"{"t":1,"who":"lab","ev":"start","node":"B","port":7002}"#,
    ];

    #[test]
    fn steps_come_in_order() {
        let script = script(&[
            START[0],
            START[1],
            r#"{"t":2,"who":"PB","ev":"px_hold","dirs":["c2s"]}"#,
            r#"{"t":3,"who":"admin","ev":"tx","node":"A","cmd":"FAILOVER TO 127.0.0.1 7012"}"#,
            r#"{"t":4,"who":"lab","ev":"reached","node":"B","what":"B master"}"#,
            r#"{"t":5,"who":"lab","ev":"mark","what":"PB listens again"}"#,
            r#"{"t":6.5,"who":"lab","ev":"end","loop_maxlag_ms":2.5}"#,
        ])
        .expect("a script");
        let what: Vec<&ScriptStepKind> = script.steps.iter().map(|step| &step.what).collect();
        let b = NodeId(1);
        assert_eq!(
            what[2],
            &ScriptStepKind::Do(ScriptAction::Hold(b, vec![ProxyDirection::C2s]))
        );
        assert!(matches!(
            what[3],
            ScriptStepKind::Do(ScriptAction::Command { command: Ok(_), .. })
        ));
        assert_eq!(
            what[4],
            &ScriptStepKind::Wait(ScriptWaitCondition::Role(b, Role::Primary))
        );
        assert_eq!(what[5], &ScriptStepKind::Do(ScriptAction::Refuse(b, false)));
        assert_eq!(what[6], &ScriptStepKind::Do(ScriptAction::End));
        assert_eq!(script.steps[6].at, Time(6_500_000));
        assert_eq!(script.lag, Duration(2_500_000));
    }

    #[test]
    fn an_unsupported_step_is_an_error() {
        let error = script(&[
            START[0],
            START[1],
            r#"{"t":2,"who":"lab","ev":"signal","node":"B","sig":"SIGHUP"}"#,
        ]);
        assert_eq!(
            error.expect_err("no such signal").to_string(),
            r#"line 3: found the signal "SIGHUP", expected SIGSTOP, SIGCONT or SIGKILL"#
        );
        let error = script(&[
            START[0],
            START[1],
            r#"{"t":2,"who":"admin","ev":"tx","node":"C","cmd":"ROLE"}"#,
        ]);
        assert_eq!(
            error.expect_err("no such server").to_string(),
            "line 3: found the server \"C\", expected one that was started: A, B"
        );
    }
}
