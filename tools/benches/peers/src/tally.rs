//! Event counters, shared by all libraries.

use std::ops::Add;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::storm::Answer;

/// The event counts of a run.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Counts {
    /// Think times that ended.
    pub thoughts: u64,
    /// Requests that reached a server.
    pub requests: u64,
    /// Successful replies that reached a client.
    pub served: u64,
    /// Redirects that reached a client.
    pub redirects: u64,
}

impl Counts {
    /// Returns the total number of events.
    pub fn events(&self) -> u64 {
        self.thoughts + self.requests + self.served + self.redirects
    }

    /// Checks that the totals are those of the same workload.
    ///
    /// # Errors
    /// Names the total that differs by more than `tolerance` per cent.
    pub fn compare(&self, other: &Counts, tolerance: u64) -> Result<(), String> {
        for (what, one, another) in [
            ("events", self.events(), other.events()),
            ("served commands", self.served, other.served),
            ("redirects", self.redirects, other.redirects),
        ] {
            if one.abs_diff(another) * 100 > one * tolerance {
                return Err(format!("{one} and {another} {what}"));
            }
        }
        Ok(())
    }

    /// Counts a reply that reached a client.
    pub fn reply(&mut self, answer: Answer) {
        match answer {
            Answer::Served => self.served += 1,
            Answer::Redirected => self.redirects += 1,
        }
    }
}

impl Add for Counts {
    type Output = Counts;

    fn add(self, more: Counts) -> Counts {
        Counts {
            thoughts: self.thoughts + more.thoughts,
            requests: self.requests + more.requests,
            served: self.served + more.served,
            redirects: self.redirects + more.redirects,
        }
    }
}

/// [`Counts`] that several tasks can update.
#[derive(Debug, Default)]
pub struct Tally {
    thoughts: AtomicU64,
    requests: AtomicU64,
    served: AtomicU64,
    redirects: AtomicU64,
}

impl Tally {
    /// Counts the end of a think time.
    pub fn thought(&self) {
        self.thoughts.fetch_add(1, Relaxed);
    }

    /// Counts a request that reached a server.
    pub fn request(&self) {
        self.requests.fetch_add(1, Relaxed);
    }

    /// Counts a reply that reached a client.
    pub fn reply(&self, answer: Answer) {
        match answer {
            Answer::Served => &self.served,
            Answer::Redirected => &self.redirects,
        }
        .fetch_add(1, Relaxed);
    }

    /// Returns the counts so far.
    pub fn counts(&self) -> Counts {
        Counts {
            thoughts: self.thoughts.load(Relaxed),
            requests: self.requests.load(Relaxed),
            served: self.served.load(Relaxed),
            redirects: self.redirects.load(Relaxed),
        }
    }
}
