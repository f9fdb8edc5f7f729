//! Detects the log messages that a binary has reworded.
//!
//! The absence of a line proves nothing if the binary cannot write that line. Rebound then takes
//! the fact from elsewhere, or leaves the rule unjudged.

use std::collections::BTreeSet;

use memchr::memmem;
use object::{Object, ObjectSection};

/// A group of log messages whose absence has a meaning.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LogTopic {
    /// A primary's decision about a `PSYNC`.
    Resyncs,
    /// The end of an atomic slot migration.
    Migrations,
    /// The reason why a snapshot that merely ends early cannot be read.
    ShortSnapshots,
    /// The panic of a replica whose disk is full.
    FullDiskPanic,
    /// The events from which the safety rules learn a Sentinel's state.
    SentinelEvents,
}

/// Each topic, a string of the binaries that have its feature, and parts of its format strings.
const MESSAGES: [(LogTopic, &str, &[&str]); 6] = [
    (
        LogTopic::Resyncs,
        "+FULLRESYNC",
        &[
            "%s asks for synchronization\0",
            "Partial resynchronization request from",
            "Full resync requested by replica",
            "not accepted: Replication ID mismatch",
            "not accepted: Requested offset for second ID",
            "for lack of backlog",
        ],
    ),
    (
        LogTopic::Resyncs,
        "+DUALCHANNELSYNC",
        &["Sending to replica %s RDB end offset "],
    ),
    (
        LogTopic::Migrations,
        "MIGRATESLOTS",
        &["\0Slot migration %s finished. State: %s"],
    ),
    (
        LogTopic::ShortSnapshots,
        "+FULLRESYNC",
        &["assuming connection error", "Unexpected EOF reading RDB"],
    ),
    (
        LogTopic::FullDiskPanic,
        "replica-ignore-disk-write-errors",
        &["unable to write command to disk"],
    ),
    (
        LogTopic::SentinelEvents,
        "__sentinel__:hello",
        &[
            "Executing user requested",
            "+sdown\0",
            "-sdown\0",
            "+odown\0",
            "-odown\0",
            "+tilt\0",
            "-tilt\0",
            "+new-epoch\0",
            "+try-failover\0",
            "+vote-for-leader\0",
            "+elected-leader\0",
            "+selected-slave\0",
            "+promoted-slave\0",
            "+slave-reconf-sent\0",
            "+slave-reconf-done\0",
            "-slave-reconf-sent-timeout\0",
            "+switch-master\0",
            "+reset-master\0",
        ],
    ),
];

/// Returns the topics of which an executable lacks a message.
pub(super) fn reworded_topics(executable: &[u8]) -> BTreeSet<LogTopic> {
    // The string literals are a small part of the file, most of which is code and debug information.
    let file = object::File::parse(executable).ok();
    let literals = file.and_then(|file| file.section_by_name(".rodata")?.data().ok());
    let has = |text: &&str| memmem::find(literals.unwrap_or(executable), text.as_bytes()).is_some();
    let reworded = MESSAGES
        .iter()
        .filter(|(_, feature, parts)| has(feature) && !parts.iter().all(has));
    reworded.map(|(topic, ..)| *topic).collect()
}
