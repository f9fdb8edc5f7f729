//! The comparison of two builds' replies, for as long as a server has had the same inputs in both.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{CommandExchange, ExchangeOutcome, RecordedReply, ReplicatedCommand};

use super::history::RunHistory;
use super::info_fields::{FieldDifference, INFO, InfoFields};
use super::streams::{StreamDifference, quote};

/// A reply is missing only if the other build sent it at least this long before the run ended.
const REPLY_MARGIN: Duration = Duration::secs(2);

/// A command of one build, and the reply that the other build gave instead.
#[derive(Copy, Clone, Debug)]
pub(super) struct ReplyDifference<'a> {
    pub(super) exchange: &'a CommandExchange,
    pub(super) other: &'a RecordedReply,
}

impl ReplyDifference<'_> {
    /// Returns whether random values could explain the difference.
    pub(super) fn may_be_chance(self) -> bool {
        let is_error = |reply: &RecordedReply| reply.is_server_error || reply.error_code.is_some();
        !(is_error(self.other)
            || matches!(&self.exchange.outcome, ExchangeOutcome::Answered(own) if is_error(own)))
    }

    /// Returns the replies to the same command in another run of the other build.
    fn replies_in(self, rerun: &[CommandExchange]) -> impl Iterator<Item = &RecordedReply> {
        let identity =
            |exchange: &CommandExchange| (exchange.host, exchange.sent_at, exchange.digest);
        let wanted = identity(self.exchange);
        rerun
            .iter()
            .filter(move |again| identity(again) == wanted)
            .filter_map(|again| {
                if let ExchangeOutcome::Answered(reply) = &again.outcome {
                    Some(reply)
                } else {
                    None
                }
            })
    }

    /// Returns whether the other build has given the same reply in another of its runs.
    pub(super) fn is_repeated_in(self, rerun: &[CommandExchange]) -> bool {
        self.replies_in(rerun)
            .any(|reply| reply.digest == self.other.digest)
    }

    /// Returns whether it has at least repeated one field of `INFO`.
    pub(super) fn is_field_repeated_in(
        self,
        field: &FieldDifference,
        rerun: &[CommandExchange],
    ) -> bool {
        self.replies_in(rerun)
            .filter_map(|reply| InfoFields::parse(INFO, reply.lines.as_deref()))
            .any(|fields| fields.repeats(field))
    }

    pub(super) fn describe(self, plan: &Plan) -> String {
        let CommandExchange {
            host,
            sent_at,
            text,
            outcome,
            ..
        } = self.exchange;
        let server = plan.names().quoted().host(*host);
        let RecordedReply {
            at, text: other, ..
        } = self.other;

        if let ExchangeOutcome::Answered(reply) = outcome {
            format!(
                "{server} answered {text} at {} with {}.",
                reply.at,
                contrast(
                    [&reply.text, other],
                    [reply.lines.as_deref(), self.other.lines.as_deref()]
                )
            )
        } else {
            format!(
                "{server} never answered {text}, sent at {sent_at}. The other build answered {other} at {at}."
            )
        }
    }
}

/// Contrasts the starts of two different replies or, if those are equal, the first different words of their `lines`.
pub(super) fn contrast([own, other]: [&str; 2], lines: [Option<&str>; 2]) -> String {
    if own != other {
        return format!("{own} instead of {other}");
    }
    let [own_words, other_words] = lines.map(|text| text.unwrap_or_default().split_whitespace());
    match own_words.zip(other_words).find(|(own, other)| own != other) {
        Some((own, other)) => format!(
            "a reply that has {} instead of {}",
            quote(own.as_bytes()),
            quote(other.as_bytes())
        ),
        None => format!("a reply that differs after {own}"),
    }
}

/// The differences of one build's replies from another's.
#[derive(Debug, Default)]
pub(super) struct ReplyComparison<'a> {
    /// The number of replies that both gave after the same inputs.
    pub(super) compared: u64,
    /// The first differing reply to each command.
    pub(super) changed: BTreeMap<&'a str, ReplyDifference<'a>>,
    /// The first difference in each field of `INFO`, by the field's name.
    pub(super) info_fields: BTreeMap<String, (ReplyDifference<'a>, FieldDifference)>,
    /// A command that only the other build answered.
    pub(super) missing: Option<ReplyDifference<'a>>,
    /// A command that succeeded on the other build, and that this one admits to have failed.
    pub(super) server_error: Option<ReplyDifference<'a>>,
    /// The time of each server's last reply after the same inputs, and before its data may differ.
    same_until: BTreeMap<HostId, Time>,
    /// The number of replicated commands that both sent by then.
    pub(super) compared_replicated: u64,
    /// The first difference in each stream by then, after its primary and its replica.
    pub(super) streams: Vec<((HostId, HostId), StreamDifference<'a>)>,
}

impl<'a> ReplyComparison<'a> {
    /// Compares `ours`, whose run lasted until `end`, with `theirs`.
    pub(super) fn of(
        ours: &'a [CommandExchange],
        theirs: &'a [CommandExchange],
        end: Time,
    ) -> Self {
        let mut comparison = ReplyComparison::default();
        for host in BTreeSet::from_iter(ours.iter().map(|exchange| exchange.host)) {
            let [ours, theirs] =
                [ours, theirs].map(|all| all.iter().filter(move |exchange| exchange.host == host));
            comparison.add_server(ours.zip(theirs), end);
        }
        comparison
    }

    /// Compares the replication streams of the same two runs.
    pub(super) fn add_streams(&mut self, ours: &'a RunHistory, theirs: &'a RunHistory) {
        for (link, stream) in &ours.streams {
            let (Some(until), Some(other)) =
                (self.same_until.get(&link.0), theirs.streams.get(link))
            else {
                continue;
            };
            let (equal, difference) = StreamDifference::find(stream, other);
            self.compared_replicated += equal as u64;

            // If only one build has sent something at that time, its link or a timer may differ.
            let is_comparable = |difference: &StreamDifference<'_>| {
                let at = difference.command().at;
                let has_sent_then = |commands: &[ReplicatedCommand]| {
                    commands.iter().any(|command| command.at == at)
                };
                let is_answer = theirs
                    .exchanges
                    .iter()
                    .any(|exchange| exchange.host == link.0 && exchange.sent_at == at);
                let continues = stream.len() > equal && other.len() > equal;
                let both_sent_then = has_sent_then(stream) && has_sent_then(other);
                at <= *until && (both_sent_then || (is_answer && continues))
            };
            if let Some(difference) = difference.filter(is_comparable) {
                self.streams.push((*link, difference));
            }
        }
    }

    /// Compares the replies of one server, up to the time at which its inputs or data diverge.
    fn add_server(
        &mut self,
        pairs: impl Iterator<Item = (&'a CommandExchange, &'a CommandExchange)>,
        end: Time,
    ) {
        // The time from which the two servers may have different data or commands.
        let mut diverged_at = Time::NEVER;
        let mut changed = Vec::new();
        let mut missing = Vec::new();
        // The replies that both builds gave at the same time, after the same inputs.
        let mut in_step = Vec::new();
        for (exchange, theirs) in pairs {
            if exchange.sent_at != theirs.sent_at || exchange.digest != theirs.digest {
                diverged_at = diverged_at.min(exchange.sent_at).min(theirs.sent_at);
                break;
            }
            match (&exchange.outcome, &theirs.outcome) {
                (ExchangeOutcome::Answered(reply), ExchangeOutcome::Answered(other)) => {
                    if reply.at.max(other.at) < diverged_at && is_comparable(reply, other) {
                        self.compared += 1;
                        if reply.at == other.at && reply.input_digest == other.input_digest {
                            in_step.push((exchange.host, reply.at));
                        }
                        if reply.digest != other.digest {
                            changed.push(ReplyDifference { exchange, other });
                        }
                    }
                    // If an error or the reply to a write differs, the builds' data may differ.
                    if reply.error_code != other.error_code
                        || (exchange.may_write && reply.digest != other.digest)
                    {
                        diverged_at = diverged_at.min(reply.at).min(other.at);
                    }
                }
                // A client rightly stays blocked at a node that only the other build has demoted.
                (ExchangeOutcome::Unanswered { role_digest }, ExchangeOutcome::Answered(other))
                    if *role_digest == other.role_digest && other.at + REPLY_MARGIN <= end =>
                {
                    missing.push(ReplyDifference { exchange, other });
                }
                (ExchangeOutcome::Answered(only), _) | (_, ExchangeOutcome::Answered(only)) => {
                    diverged_at = diverged_at.min(only.at);
                }
                _ => {}
            }
        }

        let last_in_step = in_step
            .into_iter()
            .filter(|(_, at)| *at < diverged_at)
            .max();
        if let Some((host, at)) = last_in_step {
            self.same_until.insert(host, at);
        }

        // The reply to a blocking command also depends on the commands that were sent after it.
        let is_in_time = |difference: &ReplyDifference<'_>| difference.other.at <= diverged_at;
        self.missing = self.missing.or(missing.into_iter().find(is_in_time));
        for difference in changed.into_iter().filter(is_in_time) {
            self.add_changed_reply(difference);
        }
    }

    /// Keeps the first difference of each command, or of each field of `INFO`.
    fn add_changed_reply(&mut self, difference: ReplyDifference<'a>) {
        if let ExchangeOutcome::Answered(reply) = &difference.exchange.outcome
            && let Some(fields) = InfoFields::compare(
                &difference.exchange.name,
                reply.lines.as_deref(),
                difference.other.lines.as_deref(),
            )
        {
            for field in fields {
                self.info_fields
                    .entry(field.name.clone())
                    .or_insert((difference, field));
            }
            return;
        }

        let is_server_error = matches!(&difference.exchange.outcome, ExchangeOutcome::Answered(reply) if reply.is_server_error);
        let other_succeeded =
            difference.other.error_code.is_none() && !difference.other.is_server_error;
        if is_server_error && other_succeeded {
            self.server_error.get_or_insert(difference);
        }

        // A difference that chance cannot explain replaces one that it can.
        let first = self
            .changed
            .entry(&difference.exchange.name)
            .or_insert(difference);
        if first.may_be_chance() && !difference.may_be_chance() {
            *first = difference;
        }
    }
}

/// Returns whether the servers were in the same circumstances. `ERR` rejects the request itself, so
/// it needs only the same role.
fn is_comparable(own: &RecordedReply, other: &RecordedReply) -> bool {
    let is_rejection = |reply: &RecordedReply| reply.error_code.as_deref() == Some("ERR");
    own.role_digest == other.role_digest
        && (own.input_digest == other.input_digest || is_rejection(own) || is_rejection(other))
}

#[cfg(test)]
pub(super) mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    /// Parses exchanges such as `GET=1`, one in each second. `?` stands for no reply, and a final `*`
    /// for another role.
    pub(in crate::audit) fn exchanges(script: &str) -> Vec<CommandExchange> {
        let parse = |(second, item): (u64, &str)| {
            let (name, reply) = item.trim_end_matches('*').split_once('=').unwrap();
            let (at, role_digest) = (
                Time::ZERO + Duration::secs(second),
                item.ends_with('*').into(),
            );
            let answer = RecordedReply {
                at,
                text: reply.to_owned(),
                lines: None,
                digest: xxh3_64(reply.as_bytes()),
                error_code: reply.strip_prefix('-').map(str::to_owned),
                is_server_error: reply == "-ERR",
                role_digest,
                slots: Vec::new(),
                input_digest: 0,
            };
            CommandExchange {
                host: HostId(0),
                sent_at: at,
                name: name.to_owned(),
                text: name.to_owned(),
                digest: xxh3_64(name.as_bytes()),
                may_write: matches!(name, "INCR" | "SPOP"),
                outcome: match reply {
                    "?" => ExchangeOutcome::Unanswered { role_digest },
                    _ => ExchangeOutcome::Answered(answer),
                },
            }
        };
        (0..).zip(script.split(' ')).map(parse).collect()
    }

    #[test]
    fn a_late_difference_is_quoted() {
        let lines = [Some("id=1 db=0 out=2\n"), Some("id=1 db=0 out=1\n")];
        assert_eq!(
            contrast(["id=1"; 2], lines),
            "a reply that has out=2 instead of out=1"
        );
    }

    #[test]
    fn a_server_error_counts_only_if_the_other_build_succeeds_in_the_same_role() {
        for (ours, theirs, counts) in [
            ("SAVE=-ERR", "SAVE=OK", true),
            ("SAVE=-ERR", "SAVE=-BUSY", false),
            ("SAVE=-BUSY", "SAVE=OK", false),
            ("SAVE=-ERR*", "SAVE=OK", false),
        ] {
            let runs = [ours, theirs].map(exchanges);
            let found = ReplyComparison::of(&runs[0], &runs[1], Time::NEVER);
            assert_eq!(found.server_error.is_some(), counts, "{ours} {theirs}");
        }
    }

    #[test]
    fn a_rerun_of_the_baseline_tells_a_changed_reply_from_a_random_one() {
        let [ours, theirs, rerun] =
            ["INFO=1 SPOP=a", "INFO=2 SPOP=b", "INFO=2 SPOP=c"].map(exchanges);
        let changed = ReplyComparison::of(&ours, &theirs, Time::NEVER).changed;
        let facts = |name| {
            (
                changed[name].may_be_chance(),
                changed[name].is_repeated_in(&rerun),
            )
        };
        assert_eq!(["INFO", "SPOP"].map(facts), [(true, true), (true, false)]);
    }

    #[test]
    fn replies_count_only_while_the_inputs_are_the_same() {
        for (ours, theirs, changed, hangs) in [
            (
                "INFO=1 GET=1 LLEN=1",
                "INFO=2 GET=2 LLEN=2",
                "GET INFO LLEN",
                false,
            ),
            ("INCR=1 GET=1", "INCR=2 GET=2", "INCR", false),
            ("SPOP=a GET=1", "SPOP=b GET=2", "SPOP", false),
            ("INFO=-ERR", "INFO=1", "INFO", false),
            ("INCR=1 GET=1", "LLEN=1 GET=2", "", false),
            ("INCR=-READONLY*", "INCR=1", "", false),
            ("GET=1 BLPOP=?", "GET=1 BLPOP=a", "", true),
            ("BLPOP=a", "BLPOP=?", "", false),
            ("BLPOP=?", "BLPOP=-UNBLOCKED*", "", false),
            ("SPOP=a BLPOP=?", "SPOP=b BLPOP=a", "SPOP", false),
            ("GET=1 GET=1 BLPOP=?", "GET=1 GET=1 BLPOP=a", "", false),
        ] {
            let runs = [ours, theirs].map(exchanges);
            let found = ReplyComparison::of(&runs[0], &runs[1], Time::ZERO + Duration::secs(3));
            let names = Vec::from_iter(found.changed.into_keys()).join(" ");
            assert_eq!(
                (&*names, found.missing.is_some()),
                (changed, hangs),
                "{ours}"
            );
        }
    }
}
