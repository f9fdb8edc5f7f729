//! The script of a standalone recording: the actions of the recorder and the operator, and the
//! conditions that they waited for.
//!
//! Playback times each step relative to the last wait before it, not by its absolute time, so that
//! the model may take its own time to reach each condition.

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::quoted;
use rebound_sim::valkey::{Command, FailoverState, NodeId, Role};

use super::calibration::{Delay, Rejection, Stop};
use super::command_parser::Words;
use crate::recording::error::RecordingError;
use crate::recording::node_table::Members;
use crate::recording::traffic::{openers, talks};
use crate::recording::{Event, Line, Way, instant, length};

/// A condition that the script waits for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Wait {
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
    Said {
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
pub enum Act {
    /// Starts a server.
    Start {
        node: NodeId,
        /// The primary in its configuration file.
        primary: Option<NodeId>,
        /// True for a restart.
        again: bool,
    },
    /// Sends an operator's command.
    Say {
        node: NodeId,
        text: String,
        /// The parsed command, or the reason that the model does not support it.
        command: Result<Command, String>,
        /// True if it is sent on a new connection.
        anew: bool,
    },
    /// Makes a node's proxy hold these directions.
    Hold(NodeId, Vec<Way>),
    /// Releases held directions.
    Release(NodeId, Vec<Way>),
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
    Delay(NodeId, Way, Duration),
    /// Stops or resumes a process.
    Stop(NodeId, bool),
    /// Kills a process.
    Kill(NodeId),
    /// Sends a write and a `WAIT`, for a client that the recording omits.
    Acknowledge(NodeId, [Command; 2]),
    /// Sends a write, for a client that the recording omits.
    Write(NodeId, Command),
    /// Ends the playback.
    End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    Wait(Wait),
    Do(Act),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The time in the recording.
    pub at: Time,
    /// Zero-based index of its line in the recording.
    pub line: usize,
    pub what: What,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// The steps in order. The last one is always `End`.
    pub steps: Vec<Step>,
    /// The recorder's largest lag.
    pub lag: Duration,
    /// Awaited conditions that are unknown. Playback follows the clock there instead.
    pub unknown: Vec<String>,
}

impl Script {
    /// Reads the script of a recording.
    ///
    /// # Errors
    /// Fails if a step cannot be played back.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "of many kinds of lines a few say this"
    )]
    pub fn of(
        recording: &[Line],
        members: &Members,
        words: &mut Words,
    ) -> Result<Script, RecordingError> {
        let mut script = Script {
            steps: Vec::new(),
            lag: Duration::ZERO,
            unknown: Vec::new(),
        };
        let operator = |line: &&Line| line.who == "admin";
        let connects = recording.iter().filter(operator);
        let connects = connects.filter(|line| matches!(line.event, Event::Connect { .. }));
        let one_by_one = connects.count() == 0;
        let mut anew = true;
        for (place, line) in recording.iter().enumerate() {
            match line.who.as_str() {
                "lab" => script.laboratory(recording, place, members)?,
                "admin" => match &line.event {
                    Event::Connect { .. } => anew = true,
                    Event::Tx { node, cmd } => {
                        let act = Act::Say {
                            node: members.known(node, place)?,
                            text: cmd.clone(),
                            command: words.command(cmd),
                            anew: anew || one_by_one,
                        };
                        anew = false;
                        script.push(line, place, What::Do(act));
                    }
                    _ => {}
                },
                proxy => {
                    if let Some(node) = members.behind(proxy) {
                        script.proxy(recording, place, members, node);
                    }
                }
            }
        }
        let over = recording.last().map_or(0, |_| recording.len() - 1);
        let end = recording.iter().map(|line| instant(line.t)).max();
        script.steps.push(Step {
            at: end.unwrap_or_default(),
            line: over,
            what: What::Do(Act::End),
        });
        Ok(script)
    }

    fn push(&mut self, line: &Line, place: usize, what: What) {
        self.steps.push(Step {
            at: instant(line.t),
            line: place,
            what,
        });
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "of many kinds of lines a few say this"
    )]
    fn laboratory(
        &mut self,
        recording: &[Line],
        place: usize,
        members: &Members,
    ) -> Result<(), RecordingError> {
        let line = &recording[place];
        let what = match &line.event {
            Event::Start { node, .. } => {
                let node = members.known(node, place)?;
                let same = |step: &Step| {
                    let act = step.act();
                    matches!(act, Some(Act::Start { node: other, .. }) if *other == node)
                };
                What::Do(Act::Start {
                    node,
                    primary: configured(&recording[place + 1..], members, node),
                    again: self.steps.iter().any(same),
                })
            }
            Event::Paired => What::Wait(Wait::Paired),
            Event::Mark { what } if what == "psync-failover-seen" => {
                What::Wait(Wait::PsyncFailover)
            }
            Event::Mark { what } => match what.strip_suffix(" listens again") {
                Some(proxy) => {
                    let node = members.behind(proxy).ok_or_else(|| {
                        RecordingError::at(place, quoted(what), "a proxy's name in it")
                    })?;
                    What::Do(Act::Refuse(node, false))
                }
                // Any other mark only names a position in the script.
                None => return Ok(()),
            },
            Event::Reached { node, what } => match reached(node, what, place, members)? {
                Some(wait) => What::Wait(wait),
                None => {
                    self.unknown.push(what.clone());
                    return Ok(());
                }
            },
            Event::Signal { node, sig } => {
                let node = members.known(node, place)?;
                What::Do(match sig.as_str() {
                    "SIGSTOP" => Act::Stop(node, true),
                    "SIGCONT" => Act::Stop(node, false),
                    "SIGKILL" => Act::Kill(node),
                    _ => {
                        return Err(RecordingError::at(
                            place,
                            format!("the signal {}", quoted(sig)),
                            "SIGSTOP, SIGCONT or SIGKILL",
                        ));
                    }
                })
            }
            Event::End { loop_maxlag_ms } => {
                self.lag = length(*loop_maxlag_ms);
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.push(line, place, what);
        Ok(())
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "of many kinds of lines a few say this"
    )]
    fn proxy(&mut self, recording: &[Line], place: usize, members: &Members, node: NodeId) {
        let line = &recording[place];
        match &line.event {
            Event::PxHold { dirs, .. } => {
                let word = last_word(&recording[..place], members, node, None);
                self.follow(word, recording, None);
                self.push(line, place, What::Do(Act::Hold(node, dirs.clone())));
            }
            Event::PxRelease { dirs, .. } => {
                self.push(line, place, What::Do(Act::Release(node, dirs.clone())));
            }
            Event::PxCut { link, why } => {
                let word = last_word(&recording[..place], members, node, Some(*link));
                // With `cutbefore`, the message itself was not forwarded.
                let withheld = word
                    .filter(|_| why == "cutbefore")
                    .map(|word| vec![word.way]);
                let hold = withheld.clone().map(|ways| Act::Hold(node, ways));
                self.follow(word, recording, hold);
                let from = openers(recording, members, node).get(link).copied();
                self.push(line, place, What::Do(Act::Cut { node, from }));
                if let Some(ways) = withheld {
                    self.push(line, place, What::Do(Act::Release(node, ways)));
                }
            }
            Event::PxRefuse => self.push(line, place, What::Do(Act::Refuse(node, true))),
            Event::PxListen => self.push(line, place, What::Do(Act::Refuse(node, false))),
            Event::PxDelay { ms, .. } => {
                for way in [Way::C2s, Way::S2c] {
                    let act = Act::Delay(node, way, length(*ms));
                    self.push(line, place, What::Do(act));
                }
            }
            _ => {}
        }
    }

    /// Inserts a wait for the handshake message that the next step reacted to, and `act` after it.
    fn follow(&mut self, word: Option<Word>, recording: &[Line], act: Option<Act>) {
        let Some(word) = word else { return };
        let after = self.steps.partition_point(|step| step.line <= word.line);
        let step = |what| Step {
            at: instant(recording[word.line].t),
            line: word.line,
            what,
        };
        let steps = [Some(What::Wait(word.said)), act.map(What::Do)];
        let steps = steps.into_iter().flatten().map(step);
        self.steps.splice(after..after, steps);
    }

    /// Returns the time and index of the step that ends the initial sync.
    pub fn begin(&self) -> Option<(Time, usize)> {
        let waits = |step: &Step| step.what == What::Wait(Wait::Paired);
        let place = self.steps.iter().position(waits)?;
        Some((self.steps[place].at, place))
    }

    /// Returns the periods in which processes were stopped.
    pub(crate) fn stops(&self) -> Vec<Stop> {
        let mut stops: Vec<Stop> = Vec::new();
        for step in &self.steps {
            if let What::Do(Act::Stop(node, stopped)) = step.what {
                let open = |stop: &&mut Stop| stop.node == node && stop.to == Time::NEVER;
                match (stopped, stops.iter_mut().find(open)) {
                    (true, None) => stops.push(Stop {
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

    /// Inserts the inferred changes of proxy delays.
    pub fn delay(&mut self, delays: &[Delay]) {
        for delay in delays {
            self.insert(delay.at, Act::Delay(delay.node, delay.way, delay.by));
        }
    }

    /// Inserts the inferred periods in which proxies reset connections.
    pub(crate) fn reject(&mut self, rejections: &[Rejection]) {
        for Rejection { at, node, begins } in rejections {
            self.insert(*at, Act::Reject(*node, *begins));
        }
    }

    /// Inserts a write and a `WAIT` for each `REPLCONF GETACK` that no recorded command explains.
    pub(crate) fn ask_for_acknowledgements(&mut self, asked: &[(Time, NodeId)], words: &mut Words) {
        for (at, node) in asked {
            let commands = ["SET seed again", "WAIT 1 1000"];
            let commands = commands.map(|text| words.command(text));
            if let [Ok(set), Ok(wait)] = commands {
                self.insert(*at, Act::Acknowledge(*node, [set, wait]));
            }
        }
    }

    /// Inserts a write just before the operator's command at `at`. It stands in for the dropped
    /// client writes that the replica had not yet acknowledged.
    pub(crate) fn write_before(&mut self, at: Time, words: &mut Words) {
        let mut spoken = self.steps.iter().filter_map(|step| {
            let Some(Act::Say { node, .. }) = step.act() else {
                return None;
            };
            (step.at == at).then_some(*node)
        });
        let spoken = spoken.next();
        if let (Some(node), Ok(set)) = (spoken, words.command("SET left out")) {
            let before = Time(at.0.saturating_sub(Duration::millis(2).0));
            self.insert(before, Act::Write(node, set));
        }
    }

    fn insert(&mut self, at: Time, act: Act) {
        let place = self.steps.partition_point(|step| step.at <= at);
        // `End` stays last.
        let place = place.min(self.steps.len() - 1);
        let line = self.steps[place].line;
        let what = What::Do(act);
        self.steps.insert(place, Step { at, line, what });
    }
}

/// A handshake message that a proxy saw.
#[derive(Copy, Clone)]
struct Word {
    /// Zero-based index of its line in the recording.
    line: usize,
    way: Way,
    /// The condition that this message and all before it were sent.
    said: Wait,
}

/// Returns the last message at a proxy, on connection `of` or on any, if it is part of a handshake.
/// The proxy's next action may have been a reaction to it. Stream data arrives all the time and
/// triggers nothing.
fn last_word(before: &[Line], members: &Members, to: NodeId, of: Option<u32>) -> Option<Word> {
    let word = before.iter().enumerate().rev().find_map(|(place, line)| {
        let Event::Px { link, dir, .. } = &line.event else {
            return None;
        };
        let mine = members.behind(&line.who) == Some(to) && of.is_none_or(|of| of == *link);
        mine.then_some((place, *link, *dir))
    });
    let (line, link, way) = word?;
    let talk = |lines| Some(talks(lines, members, to).remove(&link)?.1);
    if talk(&before[..line])?.is_over() {
        return None;
    }
    let from = *openers(before, members, to).get(&link)?;
    let talk = talk(&before[..=line])?;
    let said = Wait::Said {
        from,
        to,
        asked: talk.said.len(),
        answered: talk.answered.len(),
    };
    Some(Word { line, way, said })
}

/// Infers the primary in a server's configuration file from its first connection attempt or its
/// first `INFO`. Returns `None` if `REPLICAOF` or a failover comes first.
fn configured(after: &[Line], members: &Members, node: NodeId) -> Option<NodeId> {
    for line in after {
        if let Event::Tx { node: to, cmd } = &line.event {
            let moves = ["REPLICAOF", "SLAVEOF", "FAILOVER"];
            if members.node(to) == Some(node) && moves.iter().any(|word| cmd.starts_with(word)) {
                return None;
            }
        }
        if let Event::Start { node: other, .. } = &line.event
            && members.node(other) == Some(node)
        {
            return None;
        }
        if members.node(&line.who) != Some(node) {
            continue;
        }
        if let Event::Log { line } = &line.event {
            if line.starts_with("Before turning into a replica") {
                return None;
            }
            let to = line.strip_prefix("Connecting to ");
            if let Some((_, port)) = to.and_then(|to| to.rsplit_once(':')) {
                return members.at_port(port.parse().ok()?);
            }
        }
        if let Event::Info { d } = &line.event
            && d.contains_key("role")
        {
            let port = d.get("master_port")?.as_str()?;
            return members.at_port(port.parse().ok()?);
        }
    }
    None
}

/// Parses the condition of a `reached` line. Returns `None` if it is unknown.
fn reached(
    node: &str,
    what: &str,
    place: usize,
    members: &Members,
) -> Result<Option<Wait>, RecordingError> {
    let node = members.known(node, place)?;
    // Some recordings repeat the node's name in the condition.
    let what = match what.split_once(' ') {
        Some((name, rest)) if members.node(name) == Some(node) => rest,
        _ => what,
    };
    Ok(match what {
        "waiting-for-sync" => Some(Wait::Failover(node, FailoverState::WaitForSync)),
        "in-progress" | "failover-in-progress" => {
            Some(Wait::Failover(node, FailoverState::InProgress))
        }
        "no-failover" => Some(Wait::Failover(node, FailoverState::NoFailover)),
        "master" | "primary" => Some(Wait::Role(node, Role::Primary)),
        "slave" | "replica" | "is a replica" => Some(Wait::Role(node, Role::Replica)),
        "linked" => Some(Wait::Linked(node)),
        "online" | "replica online" => Some(Wait::Online(node)),
        _ => None,
    })
}

impl Step {
    /// Returns the step's action, or `None` if it is a wait.
    pub fn act(&self) -> Option<&Act> {
        match &self.what {
            What::Do(act) => Some(act),
            What::Wait(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(lines: &[&str]) -> Result<Script, RecordingError> {
        let lines: Vec<Line> = lines
            .iter()
            .map(|line| serde_json::from_str(line).expect("a line"))
            .collect();
        let members = Members::of(&lines)?;
        let mut words = Words::new(members.addresses());
        Script::of(&lines, &members, &mut words)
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
        let what: Vec<&What> = script.steps.iter().map(|step| &step.what).collect();
        let b = NodeId(1);
        assert_eq!(what[2], &What::Do(Act::Hold(b, vec![Way::C2s])));
        assert!(matches!(what[3], What::Do(Act::Say { command: Ok(_), .. })));
        assert_eq!(what[4], &What::Wait(Wait::Role(b, Role::Primary)));
        assert_eq!(what[5], &What::Do(Act::Refuse(b, false)));
        assert_eq!(what[6], &What::Do(Act::End));
        assert_eq!(script.steps[6].at, Time(6_500_000));
        assert_eq!(script.lag, Duration(2_500_000));
    }

    #[test]
    fn what_cannot_be_carried_out_is_an_error() {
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
