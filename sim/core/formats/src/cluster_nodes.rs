//! The parser for `CLUSTER NODES` and for `nodes.conf`, which has the same lines.

use std::str::SplitAsciiWhitespace;

use rebound_sim::valkey::HASH_SLOTS;

/// The line about one node (`clusterGenNodeDescription`, 8.0.1, cluster_legacy.c:5552).
///
/// The methods parse a field when it is asked for, so a caller decides which ones must be valid.
#[derive(Clone, Debug)]
pub struct ClusterNodesLine<'a> {
    /// The node's ID.
    pub id: &'a str,
    /// The ID of the node that it replicates.
    pub primary: Option<&'a str>,
    /// `connected` or `disconnected`.
    pub link: &'a str,
    address: &'a str,
    flags: &'a str,
    ping_sent: &'a str,
    epoch: &'a str,
    slots: SplitAsciiWhitespace<'a>,
}

impl<'a> ClusterNodesLine<'a> {
    /// Splits a line into its fields. Returns `None` if it has too few.
    pub fn parse(line: &'a str) -> Option<ClusterNodesLine<'a>> {
        let mut words = line.split_ascii_whitespace();
        let id = words.next()?;
        let address = words.next()?;
        let flags = words.next()?;
        let primary = words.next()?;
        let ping_sent = words.next()?;
        // The time of the last `PONG` comes before the epoch.
        let epoch = words.nth(1)?;
        let link = words.next()?;

        Some(ClusterNodesLine {
            id,
            primary: (primary != "-").then_some(primary),
            link,
            address,
            flags,
            ping_sent,
            epoch,
            slots: words,
        })
    }

    /// Returns the IP address, which is empty until the node has learnt its own, and the port.
    pub fn address(&self) -> Option<(&'a str, u16)> {
        let (ip, port) = self.address.split(['@', ',']).next()?.rsplit_once(':')?;
        Some((ip, port.parse().ok()?))
    }

    /// Returns the flags, such as `myself` and `fail?`.
    pub fn flags(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.flags.split(',')
    }

    /// Returns whether the node has this flag.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags().any(|listed| listed == flag)
    }

    /// Returns whether the node is a primary.
    pub fn is_primary(&self) -> bool {
        self.has_flag("master") || self.has_flag("primary")
    }

    /// Returns the time of the unanswered `PING` in milliseconds since 1970, if there is one.
    pub fn ping_sent(&self) -> Option<u64> {
        self.ping_sent.parse().ok().filter(|millis| *millis > 0)
    }

    /// Returns the configuration epoch.
    pub fn epoch(&self) -> Option<u64> {
        self.epoch.parse().ok()
    }

    /// Returns the words that list its slots and its open migrations.
    pub fn slot_words(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.slots.clone()
    }

    /// Returns the first and last slot of each of its ranges, or `None` for an invalid range.
    pub fn slot_ranges(&self) -> impl Iterator<Item = Option<(u16, u16)>> + use<'a> {
        self.slot_words()
            .filter(|word| !word.starts_with('['))
            .map(|word| {
                let (first, last) = word.split_once('-').unwrap_or((word, word));
                let first = first.parse().ok()?;
                let last = last.parse().ok()?;
                (first <= last && last < HASH_SLOTS).then_some((first, last))
            })
    }

    /// Returns whether it is importing or exporting a slot. Only a node's own line shows that.
    pub fn is_migrating(&self) -> bool {
        self.slot_words().any(|word| word.starts_with('['))
    }

    /// Returns whether it is importing a slot.
    pub fn is_importing(&self) -> bool {
        self.slot_words().any(|word| word.contains("-<-"))
    }
}

/// The last line of `nodes.conf`, such as `vars currentEpoch 5 lastVoteEpoch 4`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct SavedVariables {
    /// `currentEpoch`.
    pub current_epoch: u64,
    /// `lastVoteEpoch`.
    pub last_vote_epoch: u64,
}

impl SavedVariables {
    /// Parses the line. Returns `None` for any other line.
    pub fn parse(line: &str) -> Option<SavedVariables> {
        let words: Vec<&str> = line.strip_prefix("vars ")?.split(' ').collect();
        let number = |name| {
            words
                .chunks(2)
                .find(|pair| pair[0] == name)?
                .get(1)?
                .parse()
                .ok()
        };
        Some(SavedVariables {
            current_epoch: number("currentEpoch")?,
            last_vote_epoch: number("lastVoteEpoch")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_its_fields() {
        let text = "a 10.0.0.1:7@17,host myself,master - 0 5 3 connected 0-9 20 9-1 [5-<-b]";
        let line = ClusterNodesLine::parse(text).unwrap();
        assert_eq!((line.id, line.primary, line.link), ("a", None, "connected"));
        assert_eq!(
            (line.address(), line.epoch()),
            (Some(("10.0.0.1", 7)), Some(3))
        );
        assert!(line.is_primary() && line.is_migrating() && line.is_importing());
        assert_eq!(
            line.slot_ranges().collect::<Vec<_>>(),
            [Some((0, 9)), Some((20, 20)), None]
        );
    }

    #[test]
    fn the_variables_are_not_a_node() {
        let text = "vars currentEpoch 5 lastVoteEpoch 4";
        assert!(ClusterNodesLine::parse(text).is_none());
        let expected = SavedVariables {
            current_epoch: 5,
            last_vote_epoch: 4,
        };
        assert_eq!(SavedVariables::parse(text), Some(expected));
    }
}
