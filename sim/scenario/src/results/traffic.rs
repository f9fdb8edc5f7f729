//! Counts of what the connections of real clients have met.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The failures on the wire of one program, or of all clients of `serve`. The wire does not show
/// whether a library hid them from its caller.
#[doc(hidden)]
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

/// The calls that programs have reported.
#[doc(hidden)]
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
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RepeatedMessage {
    /// The first of them.
    pub text: String,
    /// Their number.
    pub count: u64,
}
