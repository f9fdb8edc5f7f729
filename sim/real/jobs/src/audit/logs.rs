//! The servers' log lines of a run, and the place where those of two builds diverge.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rebound_engine::Time;
use rebound_net::HostId;

/// The number of log lines that are quoted.
const LOG_LINES: usize = 6;

/// The number of lines of each build that are shown side by side.
const STORY_LINES: usize = 8;

pub(super) type TimedLogLine = (Time, HostId, String);

/// The log lines of all servers, in the order of time.
#[derive(Default)]
pub(super) struct ServerLogs(Vec<TimedLogLine>);

/// Returns a line without IDs, offsets, times and versions, which differ between any two builds.
fn wording((_, host, text): &TimedLogLine) -> (HostId, String) {
    // Releases add counters to a message, as in "Done loading RDB, keys loaded: 3, keys expired: 0".
    let is_counter = |clause: &str| {
        let value = clause.trim_end_matches('.').split_once(": ");
        value.is_some_and(|(_, value)| value.parse::<u64>().is_ok())
    };
    let clauses = text.split(", ").enumerate();
    let words = clauses
        .filter(|(index, clause)| *index == 0 || !is_counter(clause))
        .flat_map(|(_, clause)| clause.split(' '));
    let words = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    (*host, words.collect())
}

impl ServerLogs {
    pub(super) fn add(&mut self, at: Time, host: HostId, line: &str) {
        // Rebound's own remarks are in parentheses.
        if !line.starts_with('(') {
            self.0.push((at, host, line.to_owned()));
        }
    }

    /// Returns the indices of the banners of servers that started successfully. A banner describes
    /// the build, so it differs between most releases. The lines of a failed start are no banner.
    fn banner_lines(&self) -> BTreeSet<usize> {
        let mut starting = BTreeMap::<HostId, Vec<usize>>::new();
        let mut banners = BTreeSet::new();
        for (index, (_, host, text)) in self.0.iter().enumerate() {
            if text.starts_with("oO0Oo") {
                starting.insert(*host, Vec::new());
            } else if text == "Server initialized" {
                banners.extend(starting.remove(host).unwrap_or_default());
            } else if let Some(lines) = starting.get_mut(host) {
                lines.push(index);
            }
        }
        banners
    }

    /// Returns the index in `other` of each line's counterpart, or `None` where `other` has the line
    /// less often. Mere timing changes the order of lines, so the order does not count.
    fn counterparts(&self, other: &ServerLogs) -> Vec<Option<usize>> {
        let mut unmatched = BTreeMap::<_, VecDeque<usize>>::new();
        for (index, line) in other.0.iter().enumerate() {
            unmatched.entry(wording(line)).or_default().push_back(index);
        }
        let lines = self.0.iter();
        lines
            .map(|line| unmatched.get_mut(&wording(line))?.pop_front())
            .collect()
    }

    /// Returns the indices of the lines that have no counterpart, apart from banners.
    fn extra_lines(&self, other: &ServerLogs) -> impl Iterator<Item = usize> {
        let counterparts = self.counterparts(other);
        let banners = self.banner_lines();
        (0..self.0.len())
            .filter(move |index| counterparts[*index].is_none() && !banners.contains(index))
    }

    /// Returns the time of the first line that only one of the logs has. Also returns the last line of
    /// each log before the two diverge, followed by the lines that the other log lacks. Shared lines
    /// would crowd those out.
    pub(super) fn divergence<'a>(
        &'a self,
        other: &'a ServerLogs,
    ) -> Option<(Time, [Vec<&'a TimedLogLine>; 2])> {
        let starts_before_extra = |own: &ServerLogs, other: &ServerLogs| {
            let extra = own.extra_lines(other).next()?;
            let counterparts = own.counterparts(other);
            let last_shared = (0..extra)
                .rev()
                .find_map(|index| Some([index, counterparts[index]?]));
            Some((own.0[extra].0, last_shared.unwrap_or_default()))
        };
        let by_other =
            starts_before_extra(other, self).map(|(at, [theirs, ours])| (at, [ours, theirs]));
        let (at, [ours, theirs]) = starts_before_extra(self, other)
            .into_iter()
            .chain(by_other)
            .min()?;
        let sides = [(self, other, ours), (other, self, theirs)].map(|(own, other, start)| {
            let extra = own.extra_lines(other).filter(|index| *index > start);
            let indices = std::iter::once(start).chain(extra).take(STORY_LINES);
            indices.filter_map(|index| own.0.get(index)).collect()
        });
        Some((at, sides))
    }

    /// Selects the lines that best explain a symptom at `until`: the first ones that the other
    /// build did not log, or else the last ones.
    pub(super) fn excerpt(
        &self,
        other: &ServerLogs,
        until: Option<Time>,
    ) -> impl Iterator<Item = &TimedLogLine> {
        let theirs: BTreeSet<_> = other.0.iter().map(wording).collect();
        let before = (self.0).partition_point(|(at, ..)| until.is_none_or(|until| *at <= until));
        let mut lines = &self.0[..before];

        // The rest of a crash report is a dump of the server's state.
        let crash = lines
            .iter()
            .position(|(_, _, text)| text.contains("BUG REPORT START"));
        if let Some(start) = crash {
            lines = &lines[..lines.len().min(start + LOG_LINES / 2 + 1)];
        }

        let banners = self.banner_lines();
        let is_unmatched =
            |index: &usize| !banners.contains(index) && !theirs.contains(&wording(&lines[*index]));
        let first_unmatched = if crash.is_none() && !other.0.is_empty() {
            (0..lines.len()).find(is_unmatched)
        } else {
            None
        };

        // One line of context precedes the first unmatched line.
        let last = lines.len().saturating_sub(LOG_LINES);
        let start = first_unmatched.map_or(last, |index| index.saturating_sub(1).min(last));
        lines[start..].iter().take(LOG_LINES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(texts: &str) -> ServerLogs {
        let lines = (0..).zip(texts.split('|'));
        ServerLogs(Vec::from_iter(
            lines.map(|(at, text)| (Time(at), HostId(0), text.to_owned())),
        ))
    }

    #[test]
    fn a_banner_is_a_divergence_only_if_the_start_fails() {
        let theirs = log("oO0Oo|Server initialized|ready");
        let time = |ours| log(ours).divergence(&theirs).map(|(at, _)| at);
        assert_eq!(time("oO0Oo|module|Server initialized|ready"), None);
        assert_eq!(
            time("oO0Oo|module|Server initialized|ready|resync"),
            Some(Time(4))
        );
        assert_eq!(
            time("oO0Oo|bad file|oO0Oo|Server initialized|ready"),
            Some(Time(1))
        );
    }

    #[test]
    fn both_stories_start_at_the_last_shared_line() {
        let ours =
            log("oO0Oo|clock|module|Server initialized|done, keys: 1, fields: 0.|sync|reuse");
        let theirs = log("oO0Oo|Server initialized|done, keys: 1.|sync|rewrite");
        let (_, stories) = ours.divergence(&theirs).unwrap();
        let starts = stories.map(|lines| [lines[0].2.as_str(), lines[1].2.as_str()]);
        assert_eq!(starts, [["sync", "reuse"], ["sync", "rewrite"]]);
    }

    #[test]
    fn the_excerpt_starts_where_the_logs_diverge() {
        let ours = log("a|offset 12|b|full resync|c|d|e|f|g|h|i");
        let excerpt = |other: &ServerLogs, until| {
            let lines = ours.excerpt(other, until).map(|(_, _, text)| text.as_str());
            lines.collect::<Vec<_>>().join("|")
        };
        let theirs = log("a|offset 99|b|c|d|e|f|g|h|i");
        let (_, stories) = ours.divergence(&theirs).unwrap();
        let starts =
            stories.map(|lines| Vec::from_iter(lines.iter().map(|line| line.2.clone())).join("|"));
        assert_eq!(starts, ["b|full resync", "b"]);
        assert!(log("a|b 1").divergence(&log("b 2|a")).is_none());
        assert_eq!(excerpt(&theirs, None), "b|full resync|c|d|e|f");
        assert_eq!(
            excerpt(&ServerLogs::default(), Some(Time(9))),
            "c|d|e|f|g|h"
        );
    }
}
