//! The kinds of failure that a request can meet.

use rebound_client::CommandOutcome;

/// The meaning of a failure for the question of who caused it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The node would have refused any client.
    Refused,
    /// The node rejected the request, and a client can do something about that.
    Rejected,
    /// The client gave up at a redirect.
    Redirected,
    /// No reply came.
    Unanswered,
    /// The node answered with an error that Rebound does not know.
    Unrecognized,
}

impl FailureKind {
    /// Classifies an outcome. `text` is the error that a real client got, without its dash.
    pub fn of(outcome: CommandOutcome, text: Option<&str>) -> Option<FailureKind> {
        let error = match outcome {
            CommandOutcome::Served => return None,
            CommandOutcome::Redirect => return Some(FailureKind::Redirected),
            CommandOutcome::TimedOut
            | CommandOutcome::Disconnected
            | CommandOutcome::Unreachable => return Some(FailureKind::Unanswered),
            CommandOutcome::Error(error) => text.unwrap_or(&error.text()[1..]),
        };
        // `EXECABORT` quotes the error with which the server has rejected `EXEC`.
        let error = error
            .split_once("because of: ")
            .map_or(error, |(_, reason)| reason);
        // Redis 6.2 wraps the error of a command in a script.
        let error = error.rsplit_once(": -").map_or(error, |(_, inner)| inner);
        Some(match error.split(' ').next()? {
            "BUSY" | "CLUSTERDOWN" | "LOADING" | "MASTERDOWN" | "MISCONF" | "NOREPLICAS"
            | "OOM" | "TRYAGAIN" => FailureKind::Refused,
            "CROSSSLOT" | "EXECABORT" | "NOAUTH" | "NOGROUP" | "NOPERM" | "NOSCRIPT"
            | "READONLY" | "UNBLOCKED" | "WRONGPASS" => FailureKind::Rejected,
            _ if error.starts_with("ERR max number of clients") => FailureKind::Refused,
            _ => FailureKind::Unrecognized,
        })
    }
}
