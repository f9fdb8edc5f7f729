//! The story lines for lost packets.

use rebound_diagnosis::words::times;
use rebound_net::{LostPacket, PacketLoss};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::{FailoverState, Message};

use super::{Story, StoryFilter, StoryKind, StoryLine, is_handshake};
use crate::format::Describe;
use crate::run::RunState;

impl Story {
    /// Returns the deferred lines and a line for a lost packet, if `filter` selects it as a fault.
    pub(crate) fn render_loss(
        &mut self,
        run: &RunState,
        loss: &PacketLoss<Message>,
        filter: &StoryFilter,
    ) -> Vec<StoryLine> {
        if !filter.selects_loss(run, loss) {
            return Vec::new();
        }
        let mut lines = self.finish(run);
        let who = run.host_name(loss.from);
        let words = describe_loss(run, loss);
        lines.push(StoryLine {
            other: Some(run.host_name(loss.to).to_owned()),
            ..StoryLine::new(loss.logged_at, StoryKind::Fault, who, words)
        });
        lines
    }
}

impl StoryFilter {
    /// Returns `true` if the filter shows a lost packet.
    pub(crate) fn selects_loss(&self, run: &RunState, loss: &PacketLoss<Message>) -> bool {
        let hosts = [loss.from, loss.to].into_iter();
        (self.from..self.until).contains(&loss.logged_at)
            && self.matches_kind_and_hosts(StoryKind::Fault, hosts, run.names())
            && !(self.condensed && is_routine(run, loss))
    }
}

/// Returns `true` for a loss in the steady traffic between servers, unless a failover waits for it.
fn is_routine(run: &RunState, loss: &PacketLoss<Message>) -> bool {
    let hosts = [loss.from, loss.to];
    if hosts.iter().any(|host| run.client_at(*host).is_some()) {
        return false;
    }
    let [Some(from), Some(to)] = hosts.map(|host| run.plan().node_at(host)) else {
        return true;
    };

    let is_failing_over = [from, to].into_iter().any(|id| {
        let node = run.node(id);
        node.failover != FailoverState::NoFailover || node.manual_failover()
    });
    let is_steady = match loss.packet {
        LostPacket::Message(message) => !is_handshake(message),
        LostPacket::Syn(_) | LostPacket::SynAck(_) => loss.to != run.plan().node_host(to),
        LostPacket::Fin | LostPacket::Reset => true,
    };
    is_steady && !is_failing_over
}

/// Names the content of a lost packet.
pub(crate) fn packet_name(names: DisplayNames<'_>, packet: LostPacket<Message>) -> String {
    match packet {
        LostPacket::Syn(_) => "SYN".to_owned(),
        LostPacket::SynAck(_) => "SYN-ACK".to_owned(),
        LostPacket::Message(message) => message.describe(names),
        LostPacket::Fin => "FIN".to_owned(),
        LostPacket::Reset => "RST".to_owned(),
    }
}

/// Returns the sentence that follows the name of the sender.
pub(crate) fn describe_loss(run: &RunState, loss: &PacketLoss<Message>) -> String {
    let consequence = match loss.packet {
        LostPacket::Syn(Some(delay)) | LostPacket::SynAck(Some(delay)) => {
            format!("; the SYN that gets through is retransmitted {delay} later")
        }
        LostPacket::Syn(None) | LostPacket::SynAck(None) => {
            "; no retransmission gets through".to_owned()
        }
        LostPacket::Message(_) | LostPacket::Fin | LostPacket::Reset => String::new(),
    };
    format!(
        "PACKET LOST {} on its way to {}: {}{consequence}",
        times(loss.times.into()),
        run.quoted_host(loss.to),
        packet_name(run.names().quoted(), loss.packet)
    )
}
