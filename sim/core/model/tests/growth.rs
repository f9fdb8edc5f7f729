//! Scaling tests: the cost of an event grows neither with the number of clients nor with a client's
//! open commands. Valgrind counts instructions, so that the tests do not depend on timing.
//!
//! A few operations take linear time. The cost of a server's turn grows with its replicas, and that
//! of a client's reconnection or Sentinel switch grows with its open commands.

use std::process::Command;
use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::RunReport;
use rebound_sim::scenario;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{self, WriteId};

use crate::isolated_server::{ServerEnvironment, behaviour};

/// The environment variable that names the run to count: a shape and a number of clients.
const ASKED: &str = "REBOUND_COUNTED_RUN";

/// The client counts. The marginal instructions per event are measured between neighbours, which
/// cancels the fixed cost of a run.
const CLIENTS: [u64; 3] = [50, 500, 5_000];

/// The allowed cost per event with ten times the clients. Queues are trees and events are denser,
/// so some growth is normal. A scan of all clients multiplies the cost.
const GROWTH_PERCENT: u64 = 130;

/// A workload of many concurrent clients.
struct Shape {
    name: &'static str,
    /// The period in which the clients start.
    arrive: &'static str,
    workload: &'static str,
    timeline: &'static str,
}

const SPREAD: &str = r#"{"from": "0ms", "to": "900ms"}"#;
const AT_ONCE: &str = r#""0ms""#;

const SHAPES: [Shape; 9] = [
    Shape {
        name: "commands",
        arrive: SPREAD,
        workload: r#""commands": 5"#,
        timeline: "",
    },
    Shape {
        name: "arrivals",
        arrive: SPREAD,
        workload: r#""pace": {"open": {"every": "20ms", "max_open": 5}}, "commands": 5"#,
        timeline: "",
    },
    Shape {
        name: "dials",
        arrive: AT_ONCE,
        workload: r#""commands": 2"#,
        timeline: "",
    },
    Shape {
        name: "redirects",
        arrive: SPREAD,
        workload: r#""commands": 5"#,
        timeline: r#"{"at": "500ms", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}}"#,
    },
    Shape {
        name: "postponed",
        arrive: SPREAD,
        workload: r#""mix": {"set": 1}, "commands": 2"#,
        timeline: r#"{"at": "50ms", "do": {"command": {"node": "old", "run": ["CLIENT PAUSE 900 WRITE"]}}}"#,
    },
    Shape {
        name: "blocked",
        arrive: SPREAD,
        workload: r#""mix": {"blpop": 1}, "commands": 1"#,
        timeline: r#"{"at": "950ms", "do": {"crash": {"node": "old", "restart_after": "20ms"}}}"#,
    },
    Shape {
        name: "resets",
        arrive: SPREAD,
        workload: r#""mix": {"blpop": 1}, "commands": 1"#,
        timeline: r#"{"at": "950ms", "do": {"reset": {"from": "clients", "to": "old"}}}"#,
    },
    Shape {
        name: "subscribers",
        arrive: SPREAD,
        workload: r#""mix": {"subscribe": 1}, "commands": 1"#,
        timeline: r#"{"at": "950ms", "do": {"reset": {"from": "clients", "to": "old"}}}"#,
    },
    Shape {
        name: "repeats",
        arrive: r#"{"from": "0ms", "to": "100ms"}"#,
        workload: r#""mix": {"incr": 1}, "commands": 4"#,
        timeline: r#"
            {"at": "110ms", "do": {"clog": {"from": "clients", "to": "old", "direction": "backward", "lasts": "600ms"}}},
            {"at": "700ms", "do": {"reset": {"from": "clients", "to": "old"}}}"#,
    },
];

/// A workload of one client with many open commands.
struct Crowd {
    name: &'static str,
    policy: &'static str,
    workload: &'static str,
    timeline: &'static str,
}

const WARM: &str = r#""warm""#;
const PAUSE: &str =
    r#"{"at": "5ms", "do": {"command": {"node": "old", "run": ["CLIENT PAUSE 700 ALL"]}}}"#;
const RESET: &str = r#"{"at": "500ms", "do": {"reset": {"from": "clients", "to": "old"}}}"#;
const CUT: &str =
    r#"{"at": "0ms", "do": {"cut": {"from": "clients", "to": "old", "lasts": "400ms"}}}"#;
const POPS: &str = r#""mix": {"blpop": 1}, "blpop_timeout": "0""#;

const CROWDS: [Crowd; 6] = [
    Crowd {
        name: "deadlines",
        policy: r#"{"preset": "warm", "command_timeout": "200ms", "on_timeout": "keep"}"#,
        workload: r#""mix": {"get": 1}"#,
        timeline: PAUSE,
    },
    Crowd {
        name: "backlog",
        policy: WARM,
        workload: r#""mix": {"get": 1}"#,
        timeline: PAUSE,
    },
    Crowd {
        name: "subscriptions",
        policy: WARM,
        workload: r#""mix": {"subscribe": 1}"#,
        timeline: PAUSE,
    },
    Crowd {
        name: "pops",
        policy: WARM,
        workload: POPS,
        timeline: RESET,
    },
    Crowd {
        name: "unanswered",
        policy: r#"{"preset": "warm", "dial_timeout": "300ms"}"#,
        workload: POPS,
        timeline: CUT,
    },
    Crowd {
        name: "unsent",
        policy: r#"{"preset": "warm", "unsent_timeout": "200ms"}"#,
        workload: r#""mix": {"get": 1}"#,
        timeline: CUT,
    },
];

/// A run of two nodes and groups of clients. `more` are further fields of its scenario.
fn run(name: &str, groups: &[String], timeline: &str, more: &str) -> RunReport {
    let named = |(place, group)| format!(r#"{{"name": "app{place}", "start": "old", {group}}}"#);
    let groups: Vec<String> = groups.iter().enumerate().map(named).collect();
    let groups = groups.join(", ");
    let most = r#""config": {"maxclients": 100000}"#;
    let text = format!(
        r#"{{"name": "{name}", {more}
            "nodes": [{{"name": "old", {most}}}, {{"name": "new", "replica_of": "old", {most}}}],
            "clients": [{groups}],
            "timeline": [{timeline}],
            "phases": {{"faults_until": "1s", "load_until": "1100ms"}}}}"#
    );
    let plan = scenario::parse(&text, name).unwrap_or_else(|error| panic!("{error}"));
    ScenarioRunner::new(Arc::new(plan), behaviour()).run(0, &mut NoTrace)
}

/// Runs a crowd with `open` commands at once, and returns how many were issued.
fn crowd(crowd: &Crowd, open: u64) -> u64 {
    let Crowd {
        policy, workload, ..
    } = crowd;
    let (every, commands) = (200_000 / open, 2 * open);
    let group = format!(
        r#""count": 1, "library": {policy}, "arrive": "0ms",
           "workload": {{"pace": {{"open": {{"every": "{every}us", "max_open": {open}}}}},
                        {workload}, "commands": {commands}}}"#
    );
    run(crowd.name, &[group], crowd.timeline, "")
        .commands
        .issued
}

/// All clients query and subscribe to a Sentinel, and are then cut off from it. Returns the number
/// of events.
fn listeners(clients: u64) -> u64 {
    let group = format!(
        r#""count": {clients}, "library": "go-redis-sentinel", "workload": {{"commands": 1}}"#
    );
    let reset = RESET.replace("old", "sentinel/0");
    run("listeners", &[group], &reset, r#""sentinel": {},"#).events
}

/// All clients `WATCH` one key and then write it, which scenario clients never do. Returns the
/// number of commands.
fn watchers(clients: u64) -> u64 {
    let (mut environment, mut server, all) = ServerEnvironment::with_primary(clients as u32);
    let watching = environment.answers(&mut server, &all, |_| valkey::Command::Watch(0));
    let writing = environment.answers(&mut server, &all, |n| valkey::Command::Set(0, WriteId(n)));
    (watching + writing) as u64
}

/// All clients `WAIT` for a missing replica, each in its own turn, which scenario clients never do.
/// Returns the number of blocked clients.
fn waiters(clients: u64) -> u64 {
    let (mut environment, mut server, all) = ServerEnvironment::with_primary(clients as u32);
    let wait = |_| valkey::Command::Wait {
        replicas: 1,
        timeout_ms: 0,
    };
    let waits = |client: &&[_]| environment.answers(&mut server, client, wait) == 0;
    all.chunks(1).filter(waits).count() as u64
}

/// Half of them subscribe and the others publish, on as many channels. Returns the number of events.
fn channels(clients: u64) -> u64 {
    let half = clients / 2;
    let group = |command: &str, arrive: &str| {
        format!(
            r#""count": {half}, "library": "warm", "arrive": {arrive},
               "workload": {{"mix": {{"{command}": 1}}, "keys": {half}, "commands": 5}}"#
        )
    };
    let groups = [group("subscribe", AT_ONCE), group("publish", SPREAD)];
    run("channels", &groups, "", "").events
}

impl Shape {
    /// Runs it with so many clients, and returns the number of events.
    fn run(&self, clients: u64) -> u64 {
        let Shape {
            name,
            arrive,
            workload,
            timeline,
        } = self;
        let pace = if workload.contains("pace") {
            ""
        } else {
            r#""pace": {"closed": {"workers": 1, "think": "100ms"}}, "#
        };
        let group = format!(
            r#""count": {clients}, "library": "warm", "arrive": {arrive}, "workload": {{{pace}{workload}}}"#
        );
        run(name, &[group], timeline, "").events
    }
}

/// The instructions that a run takes in a process of its own, and its events.
fn counted(name: &str, clients: u64) -> (u64, u64) {
    let output = Command::new("valgrind")
        .args([
            "--tool=cachegrind",
            "--cache-sim=no",
            "--cachegrind-out-file=/dev/null",
        ])
        .arg(std::env::current_exe().expect("this program has a path"))
        .args([
            "--exact",
            "growth::a_counted_run",
            "--ignored",
            "--nocapture",
        ])
        .env(ASKED, format!("{name} {clients}"))
        .output()
        .expect("valgrind starts");
    let said =
        [output.stdout, output.stderr].map(|said| String::from_utf8_lossy(&said).into_owned());
    let number = |text: &str, name: &str| -> u64 {
        let after = text.split(name).nth(1);
        let digits = after.and_then(|after| after.split_whitespace().next());
        let number = digits.and_then(|digits| digits.replace(',', "").parse().ok());
        number.unwrap_or_else(|| panic!("no number after {name:?} in\n{}{}", said[0], said[1]))
    };
    (number(&said[1], "refs:"), number(&said[0], "events:"))
}

/// The entry point that the tests below run under Valgrind.
#[test]
#[ignore = "it is run by the other tests here"]
#[expect(
    clippy::disallowed_methods,
    reason = "it names the run, which the tests give it"
)]
fn a_counted_run() {
    let Ok(asked) = std::env::var(ASKED) else {
        return;
    };
    let run = asked.split_once(' ').and_then(|(name, clients)| {
        let many = clients.parse().ok()?;
        if let Some(shape) = SHAPES.iter().find(|shape| shape.name == name) {
            Some(shape.run(many))
        } else if let Some(of_one) = CROWDS.iter().find(|crowd| crowd.name == name) {
            Some(crowd(of_one, many))
        } else {
            match name {
                "listeners" => Some(listeners(many)),
                "watchers" => Some(watchers(many)),
                "waiters" => Some(waiters(many)),
                "channels" => Some(channels(many)),
                _ => None,
            }
        }
    });
    println!("events: {}", run.expect("a shape and a number of clients"));
}

/// The instructions for an event do not grow with the clients.
fn does_not_grow(name: &str) {
    if Command::new("valgrind").arg("--version").output().is_err() {
        eprintln!("!! valgrind is ABSENT: the work of runs is NOT COUNTED");
        return;
    }
    let [few, some, many] = CLIENTS.map(|clients| counted(name, clients));
    let further =
        |(before, fewer): (u64, u64), (after, more): (u64, u64)| (after - before) / (more - fewer);
    let (before, after) = (further(few, some), further(some, many));
    println!("{name}: {before} instructions an event, then {after}");
    assert!(
        after * 100 <= before * GROWTH_PERCENT,
        "{name}: {before} instructions an event with up to {} clients, {after} with up to {}",
        CLIENTS[1],
        CLIENTS[2]
    );
}

macro_rules! shapes {
    ($($test:ident: $shape:literal),* $(,)?) => {$(
        #[test]
        #[ignore = "slow: runs under Valgrind"]
        fn $test() {
            does_not_grow($shape);
        }
    )*};
}

shapes! {
    commands_cost_the_same_with_many_clients: "commands",
    arrivals_cost_the_same_with_many_clients: "arrivals",
    dialling_at_once_costs_the_same_with_many_clients: "dials",
    redirects_cost_the_same_with_many_clients: "redirects",
    postponed_commands_cost_the_same_with_many_clients: "postponed",
    blocked_clients_of_a_crashed_node_cost_the_same_with_many: "blocked",
    blocked_clients_that_are_cut_off_cost_the_same_with_many: "resets",
    subscribers_that_are_cut_off_cost_the_same_with_many: "subscribers",
    repeated_writes_cost_the_same_with_many: "repeats",
    watchers_of_one_key_cost_the_same_with_many: "watchers",
    deadlines_of_one_client_cost_the_same_with_many: "deadlines",
    commands_that_had_to_wait_cost_the_same_with_many: "backlog",
    subscriptions_of_one_client_cost_the_same_with_many: "subscriptions",
    pops_of_one_client_cost_the_same_with_many: "pops",
    unanswered_dials_of_one_client_cost_the_same_with_many: "unanswered",
    commands_that_give_up_on_a_connection_cost_the_same_with_many: "unsent",
    clients_of_sentinels_cost_the_same_with_many: "listeners",
    clients_in_wait_cost_the_same_with_many: "waiters",
    messages_cost_the_same_with_many_channels: "channels",
}
