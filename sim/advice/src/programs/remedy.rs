//! The sentence of each remedy, and the causes whose options apply it.

use rebound_diagnosis::report::ClientRemedy;
use rebound_recipes::{RecipeTag, RecipeUse};

use super::timeouts::MissingTimeouts;
use crate::report::SuggestedScenarioChange;

pub const AUTHENTICATE: &str = "A server answered NOAUTH. Give the client the password in \
    REBOUND_PASSWORD, so that it authenticates on every new connection.";

pub const NONE_NEEDED: &str =
    "The program needs none: it was served within 1 s of the servers' recovery.";

/// A change to a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramRemedy {
    /// The diagnosis of an outage or a finding names it.
    Diagnosed(ClientRemedy),
    SetTimeouts(MissingTimeouts),
    /// The delay consists of waits that the program's timeouts have ended.
    TimeoutsInPlace,
    /// A blocking call's own limit outlasts the patience of `stuck-client`.
    ShortenBlock,
    Authenticate,
    /// The warning about a TLS handshake that kept failing.
    FixTls(String),
    CatchAndRetry,
    /// Node.js has ended the program for an error that nothing handled.
    HandleRejections,
    /// A test ended at its first error. The retry may need a further change.
    RetryInTest(Option<ClientRemedy>),
    PauseBetweenRedirects,
    /// A library has bounced a command, and that fails no row.
    LibraryRoutes,
    /// The program repeats a refused request or connection attempt without a pause.
    BackOff,
    KeepJobs,
    /// A worker has received a job, and has given it up after an error.
    FinishJobs,
    /// The program's pops already keep each job in another list.
    RereadMovedJobs,
    MakeRequestsUnique,
    CatchInLoop,
    ConfirmWithWait,
    /// A brief stall outlasted the program's timeout.
    WaitLonger,
    /// `min-replicas-to-write` needs every replica of the shard.
    AddReplica,
    /// The servers' release does not lift the pause of a manual failover.
    UpgradeForPause,
    /// It acts on the cause of a finding in which the program has made no mistake.
    Untested(Box<SuggestedScenarioChange>),
    /// The outage is that of the servers.
    NoneNeeded,
}

/// A sentence for any library, and the tags of the options that do what it says. The first tag is
/// the cause itself, and the others are needed with it.
type GeneralRemedy = (&'static str, &'static [RecipeTag]);

impl ProgramRemedy {
    /// Returns whether it says that the program's timeouts did not suffice.
    pub(super) fn has_exhausted_timeouts(&self) -> bool {
        matches!(
            self,
            Self::TimeoutsInPlace
                | Self::SetTimeouts(MissingTimeouts {
                    is_read_exhausted: true,
                    ..
                })
        )
    }

    /// Returns whether it concerns the choice of a node, which a cluster's library makes itself.
    pub(super) fn is_about_routing(&self) -> bool {
        matches!(
            self,
            Self::LibraryRoutes
                | Self::PauseBetweenRedirects
                | Self::Diagnosed(
                    ClientRemedy::FollowRedirects | ClientRemedy::ReconnectOnSelfRedirect
                )
        )
    }

    /// Returns the causes whose options are printed with it, although no sentence asks for them.
    pub(super) fn related_causes(&self) -> &'static [RecipeTag] {
        let waits_for_reply = matches!(
            self,
            Self::ShortenBlock
                | Self::TimeoutsInPlace
                | Self::SetTimeouts(MissingTimeouts { read: true, .. })
        );

        if matches!(self, Self::SetTimeouts(missing) if missing.doubts_connect()) {
            &[RecipeTag::DeadConnection, RecipeTag::Connect]
        } else if waits_for_reply {
            &[RecipeTag::DeadConnection]
        } else if *self == Self::Diagnosed(ClientRemedy::RestartConsumer) {
            // The consumer may also have stopped because its library gave up.
            &[RecipeTag::Reconnect]
        } else {
            &[]
        }
    }

    pub(super) fn parts(&self, usage: &RecipeUse) -> Vec<GeneralRemedy> {
        let part: GeneralRemedy = match *self {
            Self::SetTimeouts(missing) => return timeouts(missing, usage),
            Self::TimeoutsInPlace => return timeouts_in_place(usage),
            Self::ShortenBlock => (
                "The program blocks for so long that its read timeout must be {timeout} s. Give \
                 the blocking call a limit of a few seconds, and test again. Otherwise only TCP \
                 keepalive ends it early, and not at a frozen server.",
                &[],
            ),
            Self::Untested(_) | Self::FixTls(_) => return Vec::new(),
            Self::RetryInTest(needed) => return retry_in_test(needed),
            Self::PauseBetweenRedirects => (
                "Wait before each further attempt once a command has been redirected twice, and \
                 ask for the primary or the slot map again. The nodes agree after the failover.",
                &[],
            ),
            Self::LibraryRoutes => ("This bounce does not fail the test.", &[]),
            Self::BackOff => (
                "Wait before each further attempt, and find the primary again before you make it. \
                 If the loop is inside a library, look for its retry options, or upgrade it.",
                &[],
            ),
            Self::Diagnosed(remedy) => diagnosed(remedy),
            Self::Authenticate => (AUTHENTICATE, &[]),
            Self::NoneNeeded => (NONE_NEEDED, &[]),
            Self::CatchAndRetry => (
                "The program exited before it was served again. Catch the error, and retry on a \
                 new connection. Repeat a write only if it may run twice.",
                &[],
            ),
            Self::HandleRejections => (
                "Node.js ended the program for an uncaught error or an unhandled rejection. Catch \
                 the errors of your own calls, and listen for each client's `error` event. If the \
                 call is inside a framework or an adapter, you cannot catch it: log it with \
                 `process.on(\"unhandledRejection\", console.error)` instead.",
                &[],
            ),
            Self::KeepJobs => (
                "The failover interrupted a pop. If a job is missing, keep each job on the server \
                 until it is done, with LMOVE or a consumer group, and read the unfinished ones \
                 again after an error.",
                &[RecipeTag::Job],
            ),
            Self::FinishJobs => (
                "After an error, finish the job before you pop the next one: repeat the failed \
                 request, if it may run twice.",
                &[],
            ),
            Self::RereadMovedJobs => (
                "The failover interrupted the move of a job. If one is missing, it may be in the \
                 list that it was moved to, so read that list again after an error.",
                &[],
            ),
            Self::MakeRequestsUnique => (
                "Make each request unique, or report the calls in REBOUND_CALLS, so that a resend \
                 differs from the next call.",
                &[],
            ),
            Self::CatchInLoop => (
                "Catch errors inside the loop that does this work, or restart it when it ends.",
                &[],
            ),
            Self::WaitLonger => (
                "Wait {timeout} s for a reply, which outlasts this stall. A shorter timeout turns \
                 each such stall into failed or repeated calls.",
                &[RecipeTag::Timeout],
            ),
            Self::AddReplica => (
                "The shard has no replica to spare, so min-replicas-to-write refuses all writes \
                 once a node is lost. Add a replica. The built-in deployments have only one for \
                 each primary, so test with a drill or a scenario that has as many as you run.",
                &[],
            ),
            Self::UpgradeForPause => (
                "Upgrade the servers to the latest patch of Redis 6.2, or to a later series. Before \
                 6.2.8, a manual failover holds the paused writes for 10 s.",
                &[],
            ),
            Self::ConfirmWithWait => (
                "Confirm each write that must survive with WAIT and a timeout. If no replica has \
                 the write, it may or may not survive, so repeat it only if it is idempotent. \
                 Until a replica is back, each WAIT holds up its connection for the whole timeout.",
                &[],
            ),
        };
        vec![part]
    }
}

/// Selects no option, because one error does not show whether the client has it already.
fn retry_in_test(needed: Option<ClientRemedy>) -> Vec<GeneralRemedy> {
    let mut parts: Vec<GeneralRemedy> = vec![(
        "Catch the error, and retry until the client is served again: even a well-configured \
         client can pass the first error of a failover to its caller. Repeat a write only if it \
         may run twice.",
        &[],
    )];

    if let Some(remedy) = needed {
        parts.push((
            "The retry also needs this, unless the client does it already:",
            &[],
        ));
        parts.push((general_sentence(remedy), &[]));
    }
    parts
}

fn timeouts(missing: MissingTimeouts, usage: &RecipeUse) -> Vec<GeneralRemedy> {
    let mut parts: Vec<GeneralRemedy> = Vec::new();

    if missing.read {
        parts.extend(read_timeout(missing, usage));
    }
    if missing.connect {
        parts.push((
            "Give up a connection attempt within {connect} s.",
            &[RecipeTag::Connect],
        ));
    } else if missing.doubts_connect() {
        parts.push((
            "The run does not show whether the client also has a connect timeout.",
            &[],
        ));
    }

    if missing.sentinel {
        parts.push((
            "Limit the wait for a Sentinel to 2 s, and then ask the next one.",
            &[RecipeTag::Sentinel],
        ));
    } else {
        parts.extend(rediscovery(usage));
    }

    parts
}

fn read_timeout(missing: MissingTimeouts, usage: &RecipeUse) -> Vec<GeneralRemedy> {
    use RecipeTag::{DeadConnection, Timeout};
    let mut parts: Vec<GeneralRemedy> = Vec::new();

    if usage.blocks_endlessly {
        parts.push((
            "The program has a blocking call without a limit, which any read timeout would break. \
             Give that call a limit, and test again. Otherwise no timeout frees it from a frozen \
             server, and only the other connections can have one, of {timeout} s.",
            &[],
        ));
        if !usage.in_place.contains(&DeadConnection) {
            parts.push((
                "TCP keepalive, with 4 s of idle time and 4 probes 1 s apart, notices a dead host.",
                &[DeadConnection],
            ));
        }
        return parts;
    }

    if missing.is_read_exhausted {
        parts.push((
            "The client already has a read timeout, and that did not suffice: a blocking call or a \
             busy connection went on waiting.",
            &[],
        ));
        return parts;
    }

    if usage.in_place.contains(&Timeout) {
        parts.push((
            "Some connections already have a read timeout, but another one went on waiting.",
            &[],
        ));
    }
    if missing.keeps_connection {
        parts.push((
            "The client keeps sending on its connection to a silent server, so a timeout that \
             only fails the call does not help.",
            &[Timeout],
        ));
    }
    parts.push((
        "Close a connection whose reply takes over {timeout} s. Allow more if a call can take \
         longer in production.",
        &[Timeout],
    ));
    if missing.outlasts_patience {
        parts.push((
            "A client that has to wait for this timeout can still count as stuck, but a shorter \
             one would break its longest call.",
            &[Timeout],
        ));
    }
    parts
}

fn timeouts_in_place(usage: &RecipeUse) -> Vec<GeneralRemedy> {
    let mut parts: Vec<GeneralRemedy> = vec![(
        "The client already has its timeouts, and they did not suffice: what remains is the wait \
         for one or more of them to expire. No shorter timeout is advised, because it would fail \
         calls in a brief stall.",
        &[],
    )];
    parts.extend(rediscovery(usage));
    parts
}

/// Returns the options with which a client that has left a silent node finds the new primary.
///
/// The traffic does not show them. They are always printed with keepalive, so a program that has
/// keepalive gets them only if a diagnosis asks for them.
fn rediscovery(usage: &RecipeUse) -> Option<GeneralRemedy> {
    if usage.in_place.contains(&RecipeTag::DeadConnection) {
        return None;
    }

    match usage.mode.as_str() {
        "sentinel" => Some((
            "Unless the client does so already, leave a node as soon as Sentinel names another.",
            &[RecipeTag::Sentinel],
        )),
        "cluster" => Some((
            "Unless the client does so already, fetch the slot map again when a node is silent.",
            &[RecipeTag::Topology],
        )),
        _ => None,
    }
}

/// Returns the sentence for a client whose library and traffic are unknown.
pub fn general_sentence(remedy: ClientRemedy) -> &'static str {
    diagnosed(remedy).0
}

#[expect(clippy::too_many_lines, reason = "one arm for each remedy")]
fn diagnosed(remedy: ClientRemedy) -> GeneralRemedy {
    use ClientRemedy as Remedy;
    use RecipeTag as Tag;

    match remedy {
        Remedy::SetTimeout => (
            "Set a connect timeout, and a read timeout above the longest blocking call. Close the \
             connection when one expires.",
            &[Tag::Timeout, Tag::Connect],
        ),
        Remedy::ReconnectOnReadonly => (
            "Close the connection after a READONLY error, and reconnect.",
            &[Tag::Readonly],
        ),
        Remedy::Reconnect => (
            "Open a new connection after an error or a timeout, until one works.",
            &[Tag::Reconnect, Tag::Topology],
        ),
        Remedy::AskSentinelAgain => (
            "Ask a Sentinel for the primary after each connection error, timeout, READONLY and \
             +switch-master.",
            &[Tag::Sentinel, Tag::Readonly],
        ),
        Remedy::RefreshSlotMap => (
            "Fetch the slot map again after a connection error or a timeout.",
            &[Tag::Topology],
        ),
        Remedy::ResolveAgain => (
            "Look up the name for each new connection, or shorten the DNS cache.",
            &[Tag::Dns],
        ),
        Remedy::RestartConsumer => (
            "Catch the consumer's errors, and pop or subscribe again.",
            &[],
        ),
        Remedy::MoveConsumer => (
            "Connect the consumer to another node when its own is down, and pop or subscribe \
             there.",
            &[Tag::Subscriber, Tag::Topology],
        ),
        Remedy::MakeIdempotent => (
            "Make the write idempotent. Or do not resend it after a lost reply, and catch the \
             error that the call then gets.",
            &[Tag::Resend],
        ),
        Remedy::RepeatFirstReply => (
            "Write in a script that stores its reply under a unique ID of the call, and returns \
             that reply to a resend. Or do not resend after a lost reply: catch the error, and \
             treat the outcome as unknown.",
            &[Tag::Resend],
        ),
        Remedy::ReliableQueue => (
            "Keep each job on the server until it is done: use a stream's consumer group, BLMOVE, \
             or BRPOPLPUSH before Redis 6.2, and set aside a job that keeps failing. If a framework \
             pops for you, only the framework can do that.",
            &[Tag::Job],
        ),
        Remedy::FollowRedirects => (
            "Follow each redirect to its target, with ASKING after an ASK.",
            &[],
        ),
        Remedy::ReconnectOnSelfRedirect => (
            "When a redirect names the address that the client has just asked, close that \
             connection, look the name up again, and reconnect.",
            &[],
        ),
        Remedy::FindPrimary => (
            "Find the new primary after a READONLY error. If nothing else names it, send CLIENT \
             CAPA redirect and follow each REDIRECT, which needs Valkey 8.0, or connect through a \
             name that moves with the primary.",
            &[Tag::Redirect],
        ),
        Remedy::RetrySooner => (
            "Shorten the longest delay between retries, and keep its jitter.",
            &[Tag::Reconnect],
        ),
        Remedy::ReloadScripts => (
            "Load the script again after a NOSCRIPT error, or send it with EVAL.",
            &[],
        ),
        Remedy::PingSubscription => (
            "Give the subscriber a health check: send PING on its connection every few seconds, and \
             reconnect and subscribe again if nothing arrives for 5 s after it.",
            &[Tag::Subscriber],
        ),
        Remedy::SubscribeAtPrimary => (
            "Subscribe again at the new primary after a failover.",
            &[Tag::Subscriber],
        ),
        Remedy::TryOtherSentinels => (
            "Give the client the addresses of all Sentinels, and ask the next one when one does \
             not answer.",
            &[Tag::Sentinel],
        ),
        Remedy::ReadElsewhere => (
            "When a read from a replica fails, repeat it at the primary or at another replica, and \
             stay there. The servers stop listing a lost replica only after their detection time.",
            &[],
        ),
        Remedy::BroadcastToPrimaries => (
            "Send a broadcast to the primaries of the current slot map, and fetch that map again \
             after READONLY. A request without a key gets no redirect. If the library chooses the \
             nodes, try its latest release.",
            &[],
        ),
        Remedy::ReuseConnections => (
            "Reuse connections, and back off between connection attempts.",
            &[],
        ),
    }
}
