//! The commands of the control address, and the handshakes of the libraries that connect to it.

use rebound_sim::scenario::programs::requests::{RequestStage, RequestTrigger};
use rebound_sim::scenario::quoted;
use rebound_sim::text::mask_secrets;
use rebound_sim::valkey::HashSlot;
use rebound_trial::catalogue::FailoverKind;

use crate::resp::{Arg, RespFrame, RespVersion};

const USAGE: &str = "FAILOVER NAME [KEY], FAILOVER NAME BEFORE|DURING|AFTER PATTERN, WAIT-RECOVERED, TEARDOWN, RESET, TEST NAME, FAILED MESSAGE or ATTACH TEXT";

const STAGES: [(&str, RequestStage); 3] = [
    ("before", RequestStage::BeforeExecution),
    ("during", RequestStage::BeforeReply),
    ("after", RequestStage::AfterReply),
];

pub(super) enum ControlCommand {
    Failover(FailoverKind, Option<HashSlot>),
    Arm(FailoverKind, RequestTrigger),
    WaitRecovered,
    Teardown,
    Reset,
    Test(String),
    Failed(String),
    Attach(String),
    /// A command that changes nothing, with its reply.
    Handshake(RespFrame, RespVersion),
    Quit,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ControlError {
    #[error("{0}")]
    Protocol(String),
    #[error("the control address does not take {}: expected {USAGE}", quoted(.0))]
    Usage(String),
    #[error("the failover {} {why}: expected {}", quoted(name), fitting.join(", "))]
    Misfit {
        name: String,
        why: &'static str,
        fitting: Vec<&'static str>,
    },
    #[error("{} happens between a request and its reply: expected DURING", .0.name())]
    Stage(FailoverKind),
    #[error("{} was armed for {}, but no request has matched ({})", .0.name(), quoted(.1), describe_requests(.2))]
    NotFired(FailoverKind, String, Vec<String>),
    #[error(
        "the failovers of the previous test are still in effect: send RESET, and run one test at a time"
    )]
    TestInProgress,
    #[error(
        "the test {} overlaps the failovers of {}: run one test at a time, as with `go test -parallel 1`",
        quoted(name),
        quoted(other)
    )]
    Overlap { name: String, other: String },
    #[error("the servers did not recover: {0}")]
    NotRecovered(String),
    #[error("the deployment did not become healthy: {0}")]
    Unhealthy(String),
    #[error("the steps cannot run: {0}")]
    Steps(#[from] rebound_sim::scenario::ScenarioError),
}

pub(super) fn join(words: &[Arg]) -> String {
    let words: Vec<_> = words
        .iter()
        .map(|word| String::from_utf8_lossy(word))
        .collect();
    mask_secrets(&words.join(" ")).into()
}

impl ControlCommand {
    /// Parses a request of at least one word. `find` returns the failover with a name.
    pub(super) fn parse(
        words: &[Arg],
        find: impl Fn(&str) -> Result<FailoverKind, ControlError>,
    ) -> Result<Self, ControlError> {
        let reply = |frame| Self::Handshake(frame, RespVersion::Resp2);
        let usage = || ControlError::Usage(join(words));

        Ok(match (&*words[0].to_keyword(), &words[1..]) {
            ("failover", [name, rest @ ..]) => {
                Self::parse_failover(find(&name.to_keyword())?, rest, usage)?
            }
            ("wait-recovered", []) => Self::WaitRecovered,
            ("teardown", []) => Self::Teardown,
            ("reset", []) => Self::Reset,
            ("test", name @ [_, ..]) => Self::Test(join(name)),
            ("failed", message) => Self::Failed(join(message)),
            ("attach", text @ [_]) => Self::Attach(join(text)),
            ("quit", []) => Self::Quit,
            // The rest is what libraries send when they connect.
            ("ping", []) => reply(RespFrame::Status("PONG")),
            // StackExchange.Redis ends its handshake with an ECHO of random bytes.
            ("echo" | "ping", [message]) => reply(RespFrame::Bulk(message.clone())),
            ("auth" | "client" | "select", _) => reply(RespFrame::OK),
            ("command", _) => reply(RespFrame::array([])),
            ("info", _) => reply(RespFrame::text("loading:0\r\nrole:master\r\n")),
            ("hello", rest) => {
                let (number, version) = match rest.first().and_then(Arg::to_integer) {
                    Some(3) => (3, RespVersion::Resp3),
                    _ => (2, RespVersion::Resp2),
                };
                let fields = [
                    ("server", RespFrame::text("rebound")),
                    ("version", RespFrame::text(env!("CARGO_PKG_VERSION"))),
                    ("proto", RespFrame::Integer(number)),
                ];
                Self::Handshake(RespFrame::Map(fields.into()), version)
            }
            _ => return Err(usage()),
        })
    }

    /// Parses the words after `FAILOVER NAME`: at most a key, or else a stage and a pattern of requests.
    fn parse_failover(
        kind: FailoverKind,
        arguments: &[Arg],
        usage: impl Fn() -> ControlError,
    ) -> Result<Self, ControlError> {
        let arm = |pattern: String, stage| {
            Self::Arm(kind, RequestTrigger::new(pattern.trim(), stage, None))
        };

        let stage = STAGES
            .iter()
            .find(|(name, _)| arguments.first().is_some_and(|word| word.is_keyword(name)));
        if let Some((_, stage)) = stage {
            if !kind.properties().stages.contains(stage) {
                return Err(ControlError::Stage(kind));
            }
            if arguments.len() < 2 {
                return Err(usage());
            }
            return Ok(arm(join(&arguments[1..]), *stage));
        }

        if arguments.len() > 1 {
            return Err(usage());
        }
        Ok(match kind.properties().stages {
            // There is no reply to lose until the next request.
            [only] => arm(format!("* {}", join(arguments)), *only),
            _ => Self::Failover(kind, arguments.first().map(|key| HashSlot::of(key))),
        })
    }
}

fn describe_requests(patterns: &[String]) -> String {
    if patterns.is_empty() {
        "none came, and topology queries do not count".to_owned()
    } else {
        format!("these came: {}", patterns.join(", "))
    }
}
