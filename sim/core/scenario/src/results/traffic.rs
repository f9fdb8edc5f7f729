//! Counts of what the connections of real clients have met.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The failures on the wire of one program, or of all clients of `serve`. The wire does not show
/// whether a library hid them from its caller.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ClientTraffic {
    /// The program's group, or `clients` under `serve`.
    pub group: String,
    /// Lookups of the scenario's names that returned no address.
    pub failed_lookups: u64,
    /// Connection attempts that were refused.
    pub refused_connections: u64,
    /// Connection attempts that timed out, or that the client gave up.
    pub unanswered_connections: u64,
    /// Established connections that a server or the network ended.
    pub lost_connections: u64,
    /// Requests that were sent again after an error or without a reply. Redirects are not counted.
    pub resent_requests: u64,
    /// Those of them that may have been new commands, because the client repeats that request.
    pub uncertain_resends: u64,
    /// Resends after a redirect that may have been new commands, for the same reason.
    pub uncertain_hops: u64,
    /// Possible duplicates that only the application can judge. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unjudged_repeats: Vec<UnjudgedRepeat>,
    /// Commands whose reply the client turned off or never read. They count as unacknowledged.
    pub unread_replies: u64,
    /// Commands that never got a reply, although their client was served again on another connection.
    pub unanswered_requests: u64,
    /// Messages that its subscribers missed. A message counts once for each subscriber.
    pub lost_messages: u64,
    /// Interrupted subscriptions that are not judged, because scripts or servers publish to them.
    pub unjudged_subscriptions: u64,
    /// The calls that the program reported in `REBOUND_CALLS`. Missing if it reported none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls: Option<CallCounts>,
    /// The message that the program printed most often since the first fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated_message: Option<RepeatedMessage>,
}

/// A possible duplicate whose harm the wire does not show. It is no finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnjudgedRepeat {
    /// The reason why it was not judged.
    pub kind: UnjudgedRepeatKind,
    /// The time at which the request ended.
    pub at_ns: u64,
    /// The explanation, in full sentences.
    pub why: String,
}

/// The reason why a possible duplicate was not judged.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum UnjudgedRepeatKind {
    /// A transaction took effect without its caller's knowledge, and may have been computed again.
    UnconfirmedTransaction,
    /// A resend got another reply, such as a count, on which its caller may not rely.
    ChangedReply,
    /// A script recognized its repetition, but still wrote something, such as a log entry.
    RemainingWrites,
}

/// The calls that programs have reported.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallCounts {
    /// Calls that started.
    pub started: u64,
    /// Calls that ended with an error.
    pub failed: u64,
    /// Calls that never ended.
    pub unfinished: u64,
}

impl CallCounts {
    /// Returns the sum over the programs that report their calls, if any does.
    pub fn total(traffic: &[ClientTraffic]) -> Option<CallCounts> {
        let counts = traffic.iter().filter_map(|program| program.calls);
        counts.reduce(|sum, more| CallCounts {
            started: sum.started + more.started,
            failed: sum.failed + more.failed,
            unfinished: sum.unfinished + more.unfinished,
        })
    }
}

/// Lines of a program's output that differ only in their numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RepeatedMessage {
    /// The first of them.
    pub text: String,
    /// Their number.
    pub count: u64,
}
