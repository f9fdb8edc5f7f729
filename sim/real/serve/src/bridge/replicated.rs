//! Finds the writes of scripts and transactions in a real primary's replication stream.
//!
//! Reading the keys instead would change the run, and miss those that a script has not declared. A
//! primary replicates each request as at most one *unit*: a command, or several between `MULTI` and
//! `EXEC`. It does so in the turn in which it replies, but does not name the request.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_sim::valkey::ExternalRequestId;

use crate::resp::Arg;
use crate::resp::tokens::split_reply;

/// The commands that one request has replicated.
type ReplicationUnit = Vec<Vec<Arg>>;

/// A request that a server has answered in this turn, and that may have replicated something.
#[derive(Debug)]
pub(super) struct ReplicatingRequest {
    pub call: ExternalRequestId,
    /// For `EXEC`, those of the whole transaction.
    pub words: BTreeSet<Arg>,
}

/// Returns the commands of each request for which one turn's `stream` shows them.
pub(super) fn attribute(
    requests: &[ReplicatingRequest],
    stream: &[u8],
) -> Option<Vec<(ExternalRequestId, ReplicationUnit)>> {
    let mut by_candidates: BTreeMap<Vec<usize>, Vec<ReplicationUnit>> = BTreeMap::new();
    for unit in split_units(stream)? {
        by_candidates
            .entry(closest_requests(requests, &unit))
            .or_default()
            .push(unit);
    }
    // A primary without a replica sends no stream, whatever it writes.
    if by_candidates.is_empty() {
        return None;
    }

    // The clearest matches go first, and rule their requests out for the others.
    let mut matched: BTreeMap<usize, Option<ReplicationUnit>> = BTreeMap::new();
    for (mut candidates, units) in by_candidates
        .into_iter()
        .sorted_by_key(|(candidates, _)| candidates.len())
    {
        candidates.retain(|index| !matches!(matched.get(index), Some(Some(_))));

        // A unit without a request casts doubt on every match.
        if units.len() > candidates.len() {
            return None;
        }
        let is_unambiguous = units.len() == candidates.len();
        let mut units = units.into_iter();
        for index in candidates {
            matched.insert(index, if is_unambiguous { units.next() } else { None });
        }
    }

    // A request that is no unit's candidate has replicated nothing. An ambiguous one is left out.
    let known = requests.iter().enumerate().filter_map(|(index, request)| {
        let unit = matched.remove(&index).unwrap_or(Some(Vec::new()))?;
        Some((request.call, unit))
    });
    Some(known.collect())
}

/// Returns the indices of the requests that share the most words with a unit.
fn closest_requests(requests: &[ReplicatingRequest], unit: &ReplicationUnit) -> Vec<usize> {
    let words: BTreeSet<&Arg> = unit.iter().flatten().collect();

    (0..requests.len()).max_set_by_key(|index| {
        let request_words = &requests[*index].words;
        request_words
            .iter()
            .filter(|word| words.contains(word))
            .count()
    })
}

/// Returns `None` unless the bytes are whole units. Those of a snapshot are not.
fn split_units(mut stream: &[u8]) -> Option<Vec<ReplicationUnit>> {
    let mut units = Vec::new();
    let mut transaction: Option<ReplicationUnit> = None;

    while !stream.is_empty() {
        let (tokens, length) = split_reply(stream)?;
        stream = &stream[length..];

        let args: Vec<Arg> = tokens[1..]
            .iter()
            .map(|token| Arg::new(&token.text))
            .collect();
        match (&*args.first()?.to_keyword(), &mut transaction) {
            ("ping" | "replconf" | "select", _) => {}
            ("multi", _) => transaction = Some(Vec::new()),
            ("exec", _) => units.push(transaction.take()?),
            (_, Some(commands)) => commands.push(args),
            (_, None) => units.push(vec![args]),
        }
    }

    transaction.is_none().then_some(units)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the index and the number of commands of each request whose writes are known.
    fn attributed(requests: &[&str], stream: &[&str]) -> Vec<(u32, usize)> {
        let requests = (0..).zip(requests).map(|(index, text)| ReplicatingRequest {
            call: ExternalRequestId(index),
            words: text.split(' ').map(Arg::new).collect(),
        });
        let bytes = stream
            .iter()
            .flat_map(|line| rebound_host::resp::encode(&line.split(' ').collect_vec()));

        let known = attribute(&requests.collect_vec(), &bytes.collect_vec()).unwrap_or_default();
        known
            .iter()
            .map(|(call, unit)| (call.0, unit.len()))
            .collect()
    }

    #[test]
    fn a_unit_belongs_to_the_request_whose_words_it_has() {
        let requests = ["FCALL add 1 q old", "FCALL add 1 q new", "BLPOP q 0"];
        let stream = ["SELECT 0", "MULTI", "SADD ids new", "RPUSH q new", "EXEC"];
        assert_eq!(attributed(&requests, &stream), [(0, 0), (1, 2), (2, 0)]);
        assert_eq!(
            attributed(&requests[1..], &["RPUSH q new", "LPOP q"]),
            [(0, 1), (1, 1)]
        );
    }

    #[test]
    fn an_absent_partial_or_ambiguous_stream_shows_nothing() {
        let requests = ["FCALL add 1 k a", "FCALL add 1 k b"];
        for stream in [
            &["PING"][..],
            &["MULTI", "SET k a"],
            &["INCR k"],
            &["SET k a", "SET k a"],
        ] {
            assert_eq!(attributed(&requests, stream), [], "{stream:?}");
        }
    }
}
