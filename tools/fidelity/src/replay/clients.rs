//! Extracts the client traffic from a recording: each command, its target nodes and its replies.

use std::collections::BTreeMap;

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::scenario::quoted;
use rebound_sim::valkey::{Command, NodeId};

use super::command_parser::RecordedCommandParser;
use super::replies;
use crate::recording::error::RecordingError;
use crate::recording::node_table::NodeTable;
use crate::recording::{
    RecordedEvent, RecordedRedirect, RecordingFileLine, length, time_from_millis,
};

/// The setup commands that a client sends on each connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ClientSetupCommands {
    /// No setup commands.
    Plain,
    /// `CLIENT CAPA redirect`.
    Capa,
    /// `CLIENT CAPA redirect` and `READONLY`.
    CapaReadOnly,
}

impl ClientSetupCommands {
    fn of(text: &str, index: usize) -> Result<ClientSetupCommands, RecordingError> {
        match text {
            "plain" => Ok(ClientSetupCommands::Plain),
            "capa" => Ok(ClientSetupCommands::Capa),
            "capa+ro" => Ok(ClientSetupCommands::CapaReadOnly),
            _ => Err(RecordingError::at(
                index,
                format!("the kind of client {}", quoted(text)),
                "\"plain\", \"capa\" or \"capa+ro\"",
            )),
        }
    }

    pub(crate) fn preamble(self) -> &'static [Command] {
        match self {
            ClientSetupCommands::Plain => &[],
            ClientSetupCommands::Capa => &[Command::ClientCapa],
            ClientSetupCommands::CapaReadOnly => &[Command::ClientCapa, Command::ReadOnly],
        }
    }
}

/// A redirect that a command received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedirectReply {
    pub at: Time,
    pub by: NodeId,
    /// The reply, with the target's name in place of its address.
    pub text: String,
}

/// A recorded command of a client that follows redirects, from issue to final reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedCommand {
    /// The client's name.
    pub who: String,
    pub kind: ClientSetupCommands,
    pub text: String,
    /// The parsed command, or the reason that the model does not support it.
    pub command: Result<Command, String>,
    pub issued: Time,
    /// The node that it was first sent to.
    pub start: NodeId,
    /// The recorded redirects, which may be only the first few.
    pub redirects: Vec<RedirectReply>,
    /// The total number of redirects.
    pub count: u32,
    /// The number of failed attempts.
    pub failures: u32,
    /// The node that sent the final reply.
    pub by: NodeId,
    /// The final reply.
    pub last: String,
    pub ended: Time,
}

impl RecordedCommand {
    /// Returns the time from the redirect with this index to the next reply.
    pub fn pace(&self, redirect: usize) -> Duration {
        let at = |index: usize| self.redirects.get(index).map(|r| r.at);
        let mean = || {
            let last = self.redirects.last()?;
            let more = u64::from(self.count).saturating_sub(self.redirects.len() as u64);
            (more > 0).then(|| Duration(self.ended.since(last.at).0 / (more + 1)))
        };
        let gap = match (at(redirect), at(redirect + 1)) {
            (Some(from), Some(to)) => Some(to.since(from)),
            (_, _) => mean(),
        };
        // In a longer gap the client was waiting for the server, which says nothing of its pace.
        let gap = gap.filter(|gap| *gap <= Duration::millis(25));
        gap.unwrap_or(Duration::millis(1))
            .max(Duration::micros(100))
    }

    /// Returns the issue time, moved later on the assumption that the server was slow to read it.
    pub(crate) fn issued_late(&self) -> Time {
        let first = self.redirects.first().map_or(self.ended, |first| first.at);
        if first.since(self.issued) <= Duration::millis(100) {
            Time(first.0.saturating_sub(Duration::micros(300).0)).max(self.issued)
        } else {
            self.issued
        }
    }

    /// Like [`RecordedCommand::pace`], on the assumption that the server was slow to read the
    /// last attempt.
    pub fn late(&self, redirect: usize) -> Duration {
        let is_last = redirect + 1 == self.count as usize;
        if is_last && let Some(last) = self.redirects.get(redirect) {
            let gap = self.ended.since(last.at);
            if gap <= Duration::millis(60) {
                return gap;
            }
        }
        self.pace(redirect)
    }

    /// Returns the time from the last attempt to the final reply.
    pub fn waited(&self) -> Duration {
        let has_all_redirects = self.redirects.len() as u64 == u64::from(self.count);
        let sent = match self.redirects.last() {
            Some(last) if has_all_redirects && self.failures == 0 => last.at,
            _ => self.issued,
        };
        self.ended.since(sent)
    }
}

/// A command sent on a probe connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawClientRequest {
    pub at: Time,
    pub text: String,
    /// The parsed command, or the reason that the model does not support it.
    pub command: Result<Command, String>,
    /// The number of replies received before it was sent.
    pub after: usize,
}

/// A reply or Pub/Sub message received on a probe connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawClientReplyOrPush {
    pub at: Time,
    pub text: String,
    /// False for a Pub/Sub message.
    pub answers: bool,
}

/// A probe: a recorded connection whose client follows no redirects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedRawClient {
    /// The client's name.
    pub who: String,
    pub node: NodeId,
    pub opened_at: Time,
    pub requests: Vec<RawClientRequest>,
    pub received: Vec<RawClientReplyOrPush>,
    /// The time at which the server closed the connection.
    pub closed: Option<Time>,
    /// The time at which the client closed it.
    pub left: Option<Time>,
    /// The reason for each command that was skipped.
    pub skipped: Vec<String>,
    /// The reason that the rest of the connection is not compared.
    pub cut_short: Option<String>,
    /// Pub/Sub messages that an `rx` line has reported and a `push` line may report again.
    duplicated_messages: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedClientTraffic {
    /// Commands that follow redirects, in order of issue.
    pub ops: Vec<RecordedCommand>,
    /// Probe connections, in order of opening.
    pub probes: Vec<RecordedRawClient>,
}

impl RecordedClientTraffic {
    /// Reads the clients of a recording.
    ///
    /// # Errors
    /// Fails if a line names a server that was not started, or an unknown kind of client.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    pub fn of(
        recording: &[RecordingFileLine],
        servers: &NodeTable,
        reader: &mut RecordedCommandParser,
    ) -> Result<RecordedClientTraffic, RecordingError> {
        let mut clients = RecordedClientTraffic::default();
        // The index in `probes` of each client's latest connection.
        let mut open: BTreeMap<&str, usize> = BTreeMap::new();
        let with_tx_lines: Vec<&str> = recording
            .iter()
            .filter(|line| matches!(line.event, RecordedEvent::Tx { .. }))
            .map(|line| line.who.as_str())
            .collect();

        for (index, line) in recording.iter().enumerate() {
            let who = line.who.as_str();
            // The recorder (`lab`), the operator (`admin`) and the servers are not clients.
            if who == "lab" || who == "admin" || servers.node(who).is_some() {
                continue;
            }
            let at = time_from_millis(line.t);
            match &line.event {
                RecordedEvent::Op { .. } => clients
                    .ops
                    .push(read_command(line, index, servers, reader)?),
                RecordedEvent::Connect { node, .. } => {
                    let node = servers.require(node, index)?;
                    open.insert(who, clients.probes.len());
                    clients.probes.push(RecordedRawClient::new(who, node, at));
                }
                // A `probe` line duplicates the client's `tx` and `rx` lines, unless those were
                // dropped.
                RecordedEvent::Probe { node, .. } if !with_tx_lines.contains(&who) => {
                    let node = servers.require(node, index)?;
                    let mut probe = RecordedRawClient::new(who, node, at);
                    read_probe(&mut probe, line, index, servers, reader)?;
                    clients.probes.push(probe);
                }
                event => {
                    if let Some(probe) = open.get(who) {
                        clients.probes[*probe].read_line(event, at, servers, reader);
                    }
                }
            }
        }

        clients.ops.compact_sort_by_key(|op| op.issued);
        clients.probes.compact_sort_by_key(|probe| probe.opened_at);
        for probe in &mut clients.probes {
            probe.skip_unsupported();
        }
        Ok(clients)
    }
}

/// Reads the command of the `op` line at `index`.
fn read_command(
    line: &RecordingFileLine,
    index: usize,
    servers: &NodeTable,
    reader: &mut RecordedCommandParser,
) -> Result<RecordedCommand, RecordingError> {
    let RecordedEvent::Op {
        kind,
        cmd,
        t0,
        start,
        node,
        last,
        red,
        hops,
        nerr,
        lat,
        ..
    } = &line.event
    else {
        unreachable!("the caller passes only `op` lines");
    };

    let redirect = |RecordedRedirect(by, at, text): &RecordedRedirect| {
        Ok(RedirectReply {
            at: time_from_millis(*at),
            by: servers.require(by, index)?,
            text: servers.with_names(text),
        })
    };
    Ok(RecordedCommand {
        who: line.who.clone(),
        kind: ClientSetupCommands::of(kind, index)?,
        text: cmd.clone(),
        command: reader.command(cmd),
        issued: time_from_millis(*t0),
        start: servers.require(start, index)?,
        redirects: hops.iter().map(redirect).collect::<Result<_, _>>()?,
        count: *red,
        failures: *nerr,
        by: servers.require(node, index)?,
        last: replies::recorded(last, cmd, servers),
        ended: time_from_millis(*t0) + length(*lat),
    })
}

/// Expands a `probe` line into the client's setup commands, its one command and the reply.
fn read_probe(
    probe: &mut RecordedRawClient,
    line: &RecordingFileLine,
    index: usize,
    servers: &NodeTable,
    reader: &mut RecordedCommandParser,
) -> Result<(), RecordingError> {
    let RecordedEvent::Probe {
        kind,
        cmd,
        reply,
        t0,
        lat,
        ..
    } = &line.event
    else {
        unreachable!("the caller passes only `probe` lines");
    };

    let at = time_from_millis(*t0);
    probe.opened_at = at;
    let kind = ClientSetupCommands::of(kind, index)?;
    for command in kind.preamble() {
        probe.requests.push(RawClientRequest {
            at,
            text: command.kind().name().to_owned(),
            command: Ok(*command),
            after: probe.received.len(),
        });
        // The replies to the setup commands were not recorded, so any reply matches.
        probe.received.push(RawClientReplyOrPush {
            at,
            text: "anything".to_owned(),
            answers: true,
        });
    }

    let request = RecordedEvent::Tx {
        node: String::new(),
        cmd: cmd.clone(),
    };
    probe.read_line(&request, at, servers, reader);
    if !reply.is_null() {
        probe.received.push(RawClientReplyOrPush {
            at: at + length(*lat),
            text: replies::recorded(reply, cmd, servers),
            answers: true,
        });
    }
    Ok(())
}

impl RecordedRawClient {
    fn new(who: &str, node: NodeId, opened_at: Time) -> RecordedRawClient {
        RecordedRawClient {
            who: who.to_owned(),
            node,
            opened_at,
            requests: Vec::new(),
            received: Vec::new(),
            closed: None,
            left: None,
            skipped: Vec::new(),
            cut_short: None,
            duplicated_messages: 0,
        }
    }

    /// Adds a request, a reply, a pushed message or a close to the client's connection.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read_line(
        &mut self,
        event: &RecordedEvent,
        at: Time,
        servers: &NodeTable,
        reader: &mut RecordedCommandParser,
    ) {
        let answer_count = self.answer_positions().count();

        match event {
            RecordedEvent::Tx { cmd, .. } => self.requests.push(RawClientRequest {
                at,
                text: cmd.clone(),
                command: reader.command(cmd),
                after: answer_count,
            }),
            RecordedEvent::Rx { reply, .. } => {
                let cmd = self
                    .requests
                    .get(answer_count)
                    .map_or("", |send| &send.text);
                let text = replies::recorded(reply, cmd, servers);
                let answers = text != replies::MESSAGE;
                self.duplicated_messages += usize::from(!answers);
                self.received
                    .push(RawClientReplyOrPush { at, text, answers });
            }
            // Some recordings report a message with both `rx` and `push`.
            RecordedEvent::Push { .. } if self.duplicated_messages > 0 => {
                self.duplicated_messages -= 1
            }
            RecordedEvent::Push { reply, .. } => self.received.push(RawClientReplyOrPush {
                at,
                text: replies::recorded(reply, "", servers),
                answers: false,
            }),
            RecordedEvent::ClosedByServer { .. } => self.closed = Some(at),
            RecordedEvent::Close { .. } => self.left = Some(at),
            _ => {}
        }
    }

    /// Removes commands that the model does not support. Inside a transaction it removes all later
    /// commands too, because they depend on the removed one.
    fn skip_unsupported(&mut self) {
        let mut in_multi = false;
        let mut index = 0;
        while let Some(send) = self.requests.get(index) {
            match (&send.command, in_multi) {
                (Ok(command), _) => {
                    in_multi |= *command == Command::Multi;
                    in_multi &= !matches!(command, Command::Exec | Command::Discard);
                    index += 1;
                }
                (Err(why), false) => {
                    self.skipped.push(why.clone());
                    self.skip_command(index);
                }
                (Err(why), true) => {
                    self.cut_short = Some(why.clone());
                    self.cut_short(index);
                }
            }
        }
    }

    fn answer_positions(&self) -> impl Iterator<Item = usize> {
        (0..self.received.len()).filter(|index| self.received[*index].answers)
    }

    fn skip_command(&mut self, index: usize) {
        self.requests.remove(index);
        let answer = self.answer_positions().nth(index);
        if let Some(answer) = answer {
            self.received.remove(answer);
        }
        for later in &mut self.requests[index..] {
            later.after -= usize::from(later.after > index);
        }
    }

    fn cut_short(&mut self, index: usize) {
        self.requests.truncate(index);
        let mut answers = 0;
        self.received.retain(|received| {
            answers += usize::from(received.answers);
            !received.answers || answers <= index
        });
        self.closed = None;
        self.left = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clients(lines: &[&str]) -> Result<RecordedClientTraffic, RecordingError> {
        let start = [
            r#"{"t":0,"who":"lab","ev":"start","node":"A","port":7001}"#,
            r#"{"t":0,"who":"lab","ev":"start","node":"B","port":7002}"#,
        ];
        let lines: Vec<RecordingFileLine> = start
            .iter()
            .chain(lines)
            .map(|line| serde_json::from_str(line).expect("a line"))
            .collect();
        let servers = NodeTable::of(&lines)?;
        RecordedClientTraffic::of(
            &lines,
            &servers,
            &mut RecordedCommandParser::new(servers.addresses()),
        )
    }

    #[test]
    fn a_bounce_has_a_pace() {
        let line = r#"{"t":60,"who":"c0","ev":"op","kind":"capa","cmd":"SET k 0","t0":50,"start":"A","node":"B","final":"+OK","red":5,"back":4,"hops":[["A",51,"-REDIRECT 127.0.0.1:7012"],["B",53,"-REDIRECT 127.0.0.1:7011"]],"errs":[],"nerr":0,"lat":10}"#;
        let op = &clients(&[line]).expect("an op").ops[0];
        assert_eq!(op.redirects[0].text, "-REDIRECT B");
        assert_eq!(op.pace(0), Duration::millis(2));
        assert_eq!(
            op.pace(1),
            Duration::micros(1_750),
            "three more in seven ms"
        );
        assert_eq!((op.by, op.ended), (NodeId(1), Time(60_000_000)));
    }

    #[test]
    fn unsupported_commands_are_skipped() {
        let lines = [
            r#"{"t":10,"who":"x","ev":"connect","node":"A","port":7001,"lport":5}"#,
            r#"{"t":11,"who":"x","ev":"tx","node":"A","cmd":"OBJECT FREQ a"}"#,
            r#"{"t":12,"who":"x","ev":"rx","node":"A","reply":":1"}"#,
            r#"{"t":13,"who":"x","ev":"tx","node":"A","cmd":"MULTI"}"#,
            r#"{"t":14,"who":"x","ev":"rx","node":"A","reply":"+OK"}"#,
            r#"{"t":15,"who":"x","ev":"tx","node":"A","cmd":"OBJECT FREQ a"}"#,
            r#"{"t":16,"who":"x","ev":"rx","node":"A","reply":"+QUEUED"}"#,
        ];
        let probe = &clients(&lines).expect("a probe").probes[0];
        assert_eq!(probe.skipped.len(), 1);
        assert_eq!((probe.requests.len(), probe.requests[0].after), (1, 0));
        assert_eq!(probe.received.len(), 1);
        assert_eq!(probe.received[0].text, "+OK");
        assert!(probe.cut_short.is_some());
    }

    #[test]
    fn a_message_recorded_twice_counts_once() {
        let lines = [
            r#"{"t":10,"who":"x","ev":"connect","node":"A","port":7001,"lport":5}"#,
            r#"{"t":11,"who":"x","ev":"tx","node":"A","cmd":"SUBSCRIBE c"}"#,
            r#"{"t":12,"who":"x","ev":"rx","node":"A","reply":["$subscribe","$c",":1"]}"#,
            r#"{"t":13,"who":"x","ev":"rx","node":"A","reply":["$message","$c","$m"]}"#,
            r#"{"t":13,"who":"x","ev":"push","node":"A","reply":["$message","$c","$m"]}"#,
            r#"{"t":14,"who":"x","ev":"push","node":"A","reply":["$message","$c","$m"]}"#,
        ];
        let probe = &clients(&lines).expect("a probe").probes[0];
        let answers: Vec<bool> = probe
            .received
            .iter()
            .map(|received| received.answers)
            .collect();
        assert_eq!(answers, [true, false, false]);
    }

    #[test]
    fn an_unknown_kind_of_client_is_an_error() {
        let line = r#"{"t":60,"who":"c0","ev":"op","kind":"smart","cmd":"SET k 0","t0":50,"start":"A","node":"B","final":"+OK","red":0,"back":0,"hops":[],"errs":[],"nerr":0,"lat":10}"#;
        let error = clients(&[line]).expect_err("no such kind");
        assert!(
            error.to_string().starts_with("line 3: found the kind"),
            "{error}"
        );
    }
}
