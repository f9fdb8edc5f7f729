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
    /// Interrupted subscriptions that are not judged, because scripts or servers publish to them.
    pub unjudged_subscriptions: u64,
}
