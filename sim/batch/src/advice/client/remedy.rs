//! The sentence of each remedy, and the options of a recipe that apply it.

use rebound_diagnosis::report::ClientRemedy;

use super::profile::ClientProfile;
use super::timeouts::MissingTimeouts;
use crate::advice::recipe::{RecipeTag, RecipeUse};
use crate::advice::report::SuggestedScenarioChange;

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
    Authenticate,
    /// The warning about a TLS handshake that kept failing.
    FixTls(String),
    CatchAndRetry,
    /// A test ended at its first error. The retry may need a further change.
    RetryInTest(Option<ClientRemedy>),
    PauseBetweenRedirects,
    KeepJobs,
    MakeRequestsUnique,
    CatchInLoop,
    ConfirmWithWait,
    /// A brief stall outlasted the program's timeout.
    WaitLonger,
    /// `min-replicas-to-write` needs every replica of the shard.
    AddReplica,
    /// It acts on the cause of a finding in which the program has made no mistake.
    Untested(Box<SuggestedScenarioChange>),
    /// The outage is that of the servers.
    NoneNeeded,
}

/// A sentence for any library, and the tags of the options that do what it says.
type GeneralRemedy = (&'static str, &'static [RecipeTag]);

impl ProgramRemedy {
    /// Returns the remedy as sentences, with the options of each recipe that applies it.
    pub fn describe(&self, profile: &ClientProfile) -> String {
        if let Self::Untested(change) = self {
            return describe_untested(change);
        }
        if let Self::FixTls(warning) = self {
            return format!("Correct the program's TLS settings: {warning}.");
        }

        let parts = self.parts(&profile.usage);
        let timeout = profile.usage.read_timeout_seconds().to_string();
        let mut sentences: Vec<String> = parts
            .iter()
            .map(|(sentence, _)| sentence.replace("{timeout}", &timeout))
            .collect();

        if *self == Self::Diagnosed(ClientRemedy::ResolveAgain) && profile.is_jvm {
            sentences.push(
                "The JVM's DNS cache keeps an address for 30 s by default: set the security \
                 property networkaddress.cache.ttl=1, or pass -Dsun.net.inetaddr.ttl=1."
                    .to_owned(),
            );
        }

        let needs_redirects = matches!(
            self,
            Self::Diagnosed(ClientRemedy::FindPrimary)
                | Self::RetryInTest(Some(ClientRemedy::FindPrimary))
        );
        if needs_redirects && profile.recipes().any(|recipe| recipe.name == "valkey-go") {
            sentences.push("In valkey-go, set `Standalone.EnableRedirect`.".to_owned());
        }

        sentences.extend(self.quotes(profile));
        sentences.join(" ")
    }

    /// Returns whether its description refers to a recipe, which the report must then print.
    pub fn needs_recipe(&self, profile: &ClientProfile) -> bool {
        !self.quotes(profile).is_empty()
    }

    fn quotes(&self, profile: &ClientProfile) -> Vec<String> {
        let parts = self.parts(&profile.usage);
        let tags: Vec<RecipeTag> = parts.iter().flat_map(|(_, tags)| *tags).copied().collect();

        let mut sentences = Vec::new();
        for recipe in profile.recipes() {
            let options = recipe.quote(&tags, &profile.usage_of(recipe));
            if !options.is_empty() {
                sentences.push(format!(
                    "Apply the tested recipe for {}, in particular {}.",
                    recipe.title(),
                    options.join(", ")
                ));
            }
        }
        sentences
    }

    fn parts(&self, usage: &RecipeUse) -> Vec<GeneralRemedy> {
        let part: GeneralRemedy = match *self {
            Self::SetTimeouts(missing) => return timeouts(missing, usage),
            Self::Untested(_) | Self::FixTls(_) => return Vec::new(),
            Self::RetryInTest(needed) => return retry_in_test(needed),
            Self::PauseBetweenRedirects => (
                "Wait before each further attempt once a command has been redirected twice, and \
                 ask for the primary or the slot map again. The nodes agree after the failover.",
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
            Self::KeepJobs => (
                "The failover interrupted a pop. If a job is missing, keep each job on the server \
                 until it is done, with LMOVE or a consumer group, and read the unfinished ones \
                 again after an error.",
                &[RecipeTag::Job],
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

fn describe_untested(change: &SuggestedScenarioChange) -> String {
    let how = match &change.behaviour {
        Some(release) => {
            format!("with `--behaviour {release}`, or with that release as `--server`")
        }
        None => "after the change".to_owned(),
    };
    let sentences = format!("{} {}", change.description, change.cost);
    format!("{} Not run: repeat the test {how}.", sentences.trim_end())
}

/// Quotes no recipe, because one error does not show whether the client has it already.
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
    use RecipeTag::{Connect, DeadConnection, Sentinel, Timeout, Topology};
    let mut parts: Vec<GeneralRemedy> = Vec::new();

    if missing.keeps_connection {
        parts.push((
            "The client keeps sending on its connection to a silent server, so a timeout that \
             only fails the call does not help.",
            &[Topology],
        ));
        if usage.mode == "sentinel" {
            parts.push((
                "If a Sentinel announces +switch-master, leave that server at once.",
                &[Sentinel],
            ));
        }
    }

    if missing.read && usage.blocks_endlessly {
        parts.push((
            "The program has a blocking call without a limit, which any read timeout would break. \
             Give that call a limit, and test again. Otherwise set a read timeout of {timeout} s \
             only on the other connections, and enable TCP keepalive with 3 s of idle time and 3 \
             probes 1 s apart. Keepalive notices a dead host, but not a frozen server.",
            &[DeadConnection],
        ));
    } else if missing.read {
        parts.push((
            "Close a connection whose reply takes over {timeout} s. Allow more if a call can take \
             longer in production.",
            &[Timeout],
        ));
    }

    if missing.connect {
        parts.push(("Give up a connection attempt after 1 s.", &[Connect]));
    } else if missing.may_lack_connect {
        parts.push((
            "The run does not show whether the client has the connect timeout of 1 s that it then needs.",
            &[],
        ));
    }
    if missing.sentinel {
        parts.push((
            "Limit the wait for a Sentinel to 1 s, and then ask the next one.",
            &[Sentinel],
        ));
    }

    parts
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
            &[Tag::Subscriber],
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
            "Keep each job on the server until it is done, with LMOVE or a stream's consumer \
             group. If a framework pops for you, turn on its acknowledgements; without those, it \
             can lose a job.",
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
            &[],
        ),
        Remedy::RetrySooner => (
            "Shorten the longest delay between retries.",
            &[Tag::Reconnect],
        ),
        Remedy::ReloadScripts => (
            "Load the script again after a NOSCRIPT error, or send it with EVAL.",
            &[],
        ),
        Remedy::PingSubscription => (
            "Give the subscriber a health check: send PING on its connection every second, and \
             reconnect and subscribe again if no reply comes.",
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
        Remedy::ReuseConnections => (
            "Reuse connections, and back off between connection attempts.",
            &[],
        ),
    }
}
