//! The versions under which the cases are run.

/// The versions that were measured in standalone mode.
pub const ALL: [&str; 6] = ["7.2.7", "8.0.0-rc1", "8.0.1", "8.1", "9.0", "9.1"];

/// The versions whose cluster rules differ.
pub const CLUSTERS: [&str; 7] = ["8.0.1", "8.0.9", "8.1.1", "8.1", "9.0", "9.1", "9.2"];

/// The versions with `CLIENT CAPA redirect`.
pub const CAPABLE: [&str; 5] = ["8.0.0-rc1", "8.0.1", "8.1", "9.0", "9.1"];

/// The versions with the fix for issue 821.
pub const FIXED: [&str; 4] = ["8.0.1", "8.1", "9.0", "9.1"];

/// The versions that disconnect blocked clients when a failover demotes the node.
pub const UNBLOCKING: [&str; 4] = ["7.2.7", "8.0.0-rc1", "8.0.1", "8.1"];

/// The versions that redirect blocked clients once a failover has succeeded (PR 2329).
pub const REDIRECTING: [&str; 2] = ["9.0", "9.1"];
