//! The cause `surplus-reply` of `broken-invariant`: a server sends more replies than it got requests.

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::real::Effect;
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;

use super::exchanges::quote;
use crate::addresses;
use crate::hosted::reply_count::SurplusReply;

/// The time in which a server closes a connection after its last error. It does so in the same
/// iteration (`beforeSleep`, 8.0.1, server.c), or with I/O threads in one of the next.
const CLOSE_TIME: Duration = Duration::millis(10);

/// The client end of a connection to a server.
#[derive(Copy, Clone, Debug)]
pub(crate) enum ReplyRecipient {
    Observer,
    Operator(u8),
    Exercise,
    Client(HostId),
}

/// A surplus reply with its connection.
#[derive(Debug)]
pub(crate) struct SurplusOutput {
    pub(crate) socket: FileId,
    pub(crate) recipient: ReplyRecipient,
    pub(crate) reply: SurplusReply,
}

/// The surplus replies of one process that have not been reported, each after its time.
#[derive(Debug, Default)]
pub(crate) struct SurplusReplyCheck(Vec<(Time, SurplusOutput)>);

impl SurplusReplyCheck {
    /// Adds the surplus replies of a turn, in which the server has also closed these sockets.
    pub(crate) fn add_turn(&mut self, now: Time, found: Vec<SurplusOutput>, closed: &[FileId]) {
        self.0.extend(found.into_iter().map(|output| (now, output)));
        self.0.retain(|(_, output)| {
            let was_last_word = output.reply.may_precede_close && closed.contains(&output.socket);
            !was_last_word
        });
    }

    /// Reports the replies that no close can excuse any more.
    pub(super) fn report(
        &mut self,
        plan: &Plan,
        server: &str,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let is_due = |(at, output): &mut (Time, SurplusOutput)| {
            !output.reply.may_precede_close || now >= *at + CLOSE_TIME
        };
        for (_, output) in self.0.extract_if(.., is_due) {
            let why = describe(plan, server, &output);
            effects.push(Effect::Violation(Cause::SurplusReply, why));
        }
    }
}

fn describe(plan: &Plan, server: &str, output: &SurplusOutput) -> String {
    let connection = match output.recipient {
        ReplyRecipient::Observer => "the connection on which Rebound observes it".to_owned(),
        ReplyRecipient::Operator(number) => format!("the operator's connection {number}"),
        ReplyRecipient::Exercise => "a connection of `exercise`".to_owned(),
        ReplyRecipient::Client(host) => match plan.client_at(host) {
            Some(client) => format!("a connection of {}", plan.client_name(client)),
            None => "a client's connection".to_owned(),
        },
    };
    let show = |text: &str| quote(&addresses::with_names(plan, text));
    let reply = &output.reply;

    let mut why = format!("{server} sent a reply without a request on {connection}.");
    if let Some(request) = &reply.last_request {
        why += &format!(" The last request was {}.", quote(request));
    }
    why + &match &reply.previous {
        Some(previous) => format!(
            " The last two replies were {} and {}.",
            show(previous),
            show(&reply.text)
        ),
        None => format!(" The reply was {}.", show(&reply.text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of findings at once and after a second, if `closed` is closed in between.
    fn findings(may_precede_close: bool, closed: u32) -> [usize; 2] {
        let text = r#"{"name": "s", "nodes": [{"name": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "s.json").unwrap();
        let output = SurplusOutput {
            socket: FileId(1),
            recipient: ReplyRecipient::Operator(1),
            reply: SurplusReply {
                last_request: None,
                previous: None,
                text: "-ERR".to_owned(),
                may_precede_close,
            },
        };

        let mut check = SurplusReplyCheck::default();
        let mut effects = Vec::new();
        check.add_turn(Time::ZERO, vec![output], &[]);
        check.report(&plan, "a", Time::ZERO, &mut effects);
        let at_once = effects.len();

        let later = Time::ZERO + Duration::secs(1);
        check.add_turn(later, Vec::new(), &[FileId(closed)]);
        check.report(&plan, "a", later, &mut effects);
        [at_once, effects.len()]
    }

    #[test]
    fn only_the_close_of_its_own_connection_excuses_an_error() {
        assert_eq!(findings(true, 1), [0, 0]);
        assert_eq!(findings(true, 2), [0, 1]);
        assert_eq!(findings(false, 1), [1, 1]);
    }
}
