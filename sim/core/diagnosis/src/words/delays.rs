//! The sentences for stalls, refusals and lost packets.

use std::ops::Range;

use rebound_engine::Time;
use rebound_net::{LostPacket, PacketLoss};
use rebound_server::valkey::{ErrorKind, Message};

use super::Wording;
use super::phrases::{count, short_span, times};
use crate::diagnosis::deciding::DecidingFact;
use crate::diagnosis::failures::error_code;
use crate::governing::GoverningSetting;
use crate::state::retransmissions::HandOverRecord;

/// The most lost packets that one sentence names.
const MAX_NAMED_LOSSES: usize = 3;

/// Returns the setting that makes a node answer with `error`.
pub(super) fn setting_behind(error: ErrorKind) -> Option<GoverningSetting> {
    if error == ErrorKind::MaxClients {
        Some(GoverningSetting::Maxclients)
    } else if error_code(error) == "NOREPLICAS" {
        Some(GoverningSetting::MinReplicasToWrite)
    } else {
        None
    }
}

/// Returns the code of an error, or its text if the code says nothing.
pub(super) fn error_name(error: ErrorKind) -> String {
    match error_code(error) {
        "ERR" => format!("\"{}\"", &error.text()[1..]),
        code => code.to_owned(),
    }
}

fn length_of(period: &Range<Time>) -> Option<String> {
    let length = period.end.0.saturating_sub(period.start.0);
    (period.end != Time::NEVER).then(|| short_span(length))
}

impl Wording<'_> {
    /// Describes the fact that has decided a finding.
    pub fn deciding_fact(self, fact: &DecidingFact) -> String {
        match fact {
            DecidingFact::Stall(stall) => format!(
                "FAILOVER stalled on {} at {}: {} had every write, but replication PINGs kept the \
                 offset ahead of its ACKs. Only FAILOVER with TIMEOUT suspends those PINGs.",
                self.node(stall.primary),
                stall.period.start,
                self.node(stall.replica)
            ),
            DecidingFact::Denial(denial) => {
                let peer = match self.0.client_at(denial.peer) {
                    Some(_) => "the client".to_owned(),
                    None => self.host(denial.peer),
                };
                let setting = setting_behind(denial.error).map(|name| format!(" ({name})"));
                format!(
                    "{} refused {peer} with {}{}, last at {}.",
                    self.node(denial.by),
                    error_name(denial.error),
                    setting.unwrap_or_default(),
                    denial.at
                )
            }
        }
    }

    /// Names a lost packet of a hand-over, as in ``the SYN from `old` to `new` ``.
    pub(super) fn lost_packet(self, loss: &PacketLoss<Message>) -> String {
        let packet = match loss.packet {
            LostPacket::Syn(_) => "the SYN".to_owned(),
            LostPacket::SynAck(_) => "the SYN-ACK".to_owned(),
            LostPacket::Message(Message::Request(request)) => {
                format!("the {}", request.command.kind().name())
            }
            LostPacket::Message(Message::Reply { .. }) => "a reply".to_owned(),
            LostPacket::Message(_) | LostPacket::Fin | LostPacket::Reset => "a segment".to_owned(),
        };
        format!(
            "{packet} from {} to {}",
            self.host(loss.from),
            self.host(loss.to)
        )
    }

    pub(super) fn slow_hand_over(self, hand_over: &HandOverRecord) -> String {
        let mut text = match length_of(&hand_over.period) {
            Some(length) => format!("The hand-over took {length}."),
            None => "The hand-over never ended.".to_owned(),
        };

        let mut previous = None;
        for lost in hand_over.losses.iter().take(MAX_NAMED_LOSSES) {
            text += &format!(
                " The network lost {} {}",
                self.lost_packet(&lost.loss),
                times(lost.loss.times.into())
            );
            // A lost SYN and its lost answer share one delay.
            let is_new_delay = previous.replace(&lost.delay) != Some(&lost.delay);
            if is_new_delay && let Some(length) = length_of(&lost.delay) {
                text += &format!(", which delayed it by {length}");
            }
            text.push('.');
        }

        let more = hand_over.losses.len().saturating_sub(MAX_NAMED_LOSSES);
        if more > 0 {
            text += &format!(" It lost {}.", count(more as u64, "more packet"));
        }
        text
    }
}
