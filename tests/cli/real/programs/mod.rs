//! `-- PROGRAM` and `--program`: the user's programs in virtual time, on the model.

pub mod accounts;
pub mod actors;
mod adapters;
pub mod advice;
mod architectures;
mod bounced_clients;
mod check;
mod client_mistakes;
pub mod contracts;
mod effects;
mod evidence;
pub mod exchanges;
mod exit_codes;
mod explanations;
pub mod extended;
mod failures;
mod files;
pub mod gates;
pub mod habits;
mod interruptions;
mod judging;
mod jvm;
mod known_failures;
mod leaks;
mod loops;
mod machine_trouble;
pub mod managed;
mod near_misses;
pub mod network;
mod new_output;
pub mod observing;
pub mod old_releases;
pub mod on_request;
pub mod one_judge;
mod owners;
mod paths;
mod process_times;
pub mod replacements;
mod replays;
pub mod resends;
mod resharding;
pub mod routing;
mod rows;
mod sarif_text;
mod screen;
pub mod secrets;
mod suite;
mod test_suites;
mod threads;
pub mod tls;
mod transparent;
mod trials;
pub mod wire_state;
mod work;

use serde_json::{Value, json};

use crate::sampling::each_in_ci;
use crate::support::program::{Ended, Lab};

const COUNTER: &str = "python3 -S counter.py";

/// Bash commands that send one request, so that a run has something to judge.
const ONE_READ: &str = "exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo GET k >&3; read <&3";

/// Bash commands that define `sleep` as a timed read from a silent coprocess, which ends with the
/// script. The real `sleep` starts a process for each call, which is most of a short script's cost.
pub const BUILTIN_SLEEP: &str =
    "coproc { read -r || :; }; sleep() { read -r -t $1 -u ${COPROC[0]} || :; }; ";

/// Returns a folder with the Python program and a scenario, `s.json`, that has these steps.
fn lab_with(timeline: Value) -> Lab {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "count": 5}, {"name": "web", "count": 2}],
        "timeline": timeline,
        "phases": {"faults_until": "1800ms", "load_until": "2s", "settle_within": "2s"},
    });
    lab.write("s.json", &scenario.to_string());
    lab.write("counter.py", include_str!("counter.py"));
    lab
}

/// Returns a folder whose scenario promotes a replica that lacks the last writes.
fn lossy_failover() -> Lab {
    lab_with(json!([
        {"at": "500ms", "do": {"cut": {"from": "b", "to": "a", "lasts": "1s"}}},
        {"at": "1s", "do": {"crash": {"node": "a"}}},
        {"at": "1300ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
    ]))
}

/// Runs `rebound` with a shell's arguments, and returns all its output with single spaces.
#[track_caller]
fn output(lab: &Lab, arguments: &str, expected_code: i32) -> String {
    let Ended {
        code,
        stdout,
        stderr,
    } = lab.shell(&format!("rebound {arguments}"));
    let text = stdout + &stderr;
    assert_eq!(code, expected_code, "{arguments}: {text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn report(lab: &Lab, arguments: &str) -> Value {
    let ended = lab.shell(&format!("rebound --format json {arguments}"));
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else {
            panic!("{part:?} is missing or out of order: {text}");
        };
        rest = after;
    }
}

#[test]
fn a_failed_assertion_is_a_finding_that_its_printed_command_replays() {
    let lab = lossy_failover();
    let run = report(
        &lab,
        &format!("run s.json --env TOKEN=hunter2 -- {COUNTER} '$one'"),
    );
    assert!(run["writes"]["lost"].as_u64() > Some(5), "{run}");
    assert_eq!(run["programs"][0]["variables"], json!(["TOKEN"]));
    assert!(!run.to_string().contains("hunter2"));
    let mut findings = run["findings"].as_array().unwrap().iter();
    let failed = findings.find(|it| it["check"] == "program-failed").unwrap();
    assert_in_order(failed["why"].as_str().unwrap(), &["code 1", "went back"]);

    let replay = lab.shell(&format!(
        "TOKEN=hunter2 {}",
        failed["replay"].as_str().unwrap()
    ));
    assert_eq!(replay.stderr, "");
    assert_in_order(
        &replay.stdout,
        &[
            "has 7 letters",
            "prints: ConnectionRefusedError",
            "REPLICAOF",
            "prints: the counter went back",
            "exits with code 1",
        ],
    );
}

#[test]
fn a_sweep_does_not_depend_on_threads_or_on_the_folder() {
    let sweep = |jobs| {
        report(
            &lab_with(json!([])),
            &format!("sweep s.json --seeds 0..2 --detail --jobs {jobs} -- {COUNTER} one two"),
        )
    };
    let first = sweep(1);
    assert_eq!(first["verdicts"]["clean"], 2, "{first}");
    assert_eq!(first["groups"][0]["clients"], 4);
    assert_eq!(first, sweep(2));
}

#[test]
fn programs_and_modelled_clients_lose_their_own_writes() {
    let lab = lossy_failover();
    let run = report(
        &lab,
        &format!(
            "run s.json --no-advice --program 'app={COUNTER} one two' --program operator=true"
        ),
    );
    let groups = run["groups"].as_array().unwrap().iter();
    let sizes: Value = groups
        .map(|it| json!([it["group"], it["clients"]]))
        .collect();
    assert_eq!(sizes, json!([["web", 2], ["app", 2], ["operator", 1]]));
    assert_eq!(run["virtual_ns"], 4_000_000_000_u64);
    assert_eq!(run["findings_clients"]["lost-write"], 4, "{run}");
    output(
        &lab_with(json!([])),
        &format!("run s.json --program 'app={COUNTER}'"),
        0,
    );
}

#[test]
fn faults_cut_pause_kill_and_restart_a_program() {
    let lab = lab_with(json!([
        {"at": "10ms", "do": {"cut": {"from": "app", "to": "a", "lasts": "600ms"}}},
        {"at": "700ms", "do": {"pause": {"node": "app", "lasts": "200ms"}}},
        {"at": "1s", "do": {"crash": {"node": "app", "restart_after": "100ms"}}},
        {"at": "1300ms", "do": {"host_down": {"node": "app", "lasts": "100ms"}}},
        {"at": "1600ms", "do": {"terminate": {"node": "app"}}},
        {"at": "1700ms", "do": {"restart": {"node": "app"}}},
    ]));
    let story = lab.shell(&format!(
        "rebound replay s.json --kind log --program 'app={COUNTER}'"
    ));
    assert_in_order(
        &(story.stdout + &story.stderr),
        &[
            "TimeoutError",
            "is paused",
            "continues",
            "is killed",
            "letters",
            "goes down",
            "letters",
            "exits on signal 15",
            "letters",
            "exits with code 0",
        ],
    );
    assert_in_order(&output(&lab, "run s.json", 2), &["--program app=COMMAND"]);
}

#[test]
fn a_paused_program_does_not_run() {
    let lab = lab_with(json!([{"at": "200ms", "do": {"pause": {"node": "app", "lasts": "1s"}}}]));
    let run = report(&lab, "run s.json --program 'app=sleep 0.5; kill -USR1 $$'");
    let finding = &run["findings"][0];
    assert_eq!(finding["cause"], "fatal-signal");
    assert_eq!(finding["at_ns"].as_u64().unwrap() / 100_000_000, 12);
}

#[test]
fn a_daemon_is_clean_unless_it_ignores_the_final_sigterm() {
    let lab = lab_with(json!([]));
    let run = |handler, code| {
        lab.write(
            "daemon.sh",
            &format!("{ONE_READ}; trap {handler} TERM; while sleep 1; do :; done"),
        );
        output(&lab, "run s.json -- bash daemon.sh", code)
    };
    assert_in_order(&run(":", 3), &["app ignored the SIGTERM at 4"]);
    run("-", 0);
    run("'exit 0'", 0);
}

#[test]
fn pages_show_output_as_text_and_stored_results_start_no_program() {
    let lab = lossy_failover();
    output(
        &lab,
        &format!("report s.json --out run.html -- {COUNTER} one two"),
        0,
    );
    let page = lab.read("run.html");
    assert_in_order(&page, &["app/one", "Output of", "&lt;b&gt;token"]);
    assert!(!page.contains("<b>token"));
    output(&lab, "run s.json --format json -- false > run.json", 1);
    assert_in_order(
        &output(&lab, "report run.json --out run.html", 0),
        &["never starts"],
    );
}

#[test]
fn a_page_leads_with_a_programs_failure() {
    let lab = lab_with(json!([]));
    output(
        &lab,
        &format!("report s.json --out run.html -- bash -c '{ONE_READ}; exit 7'"),
        0,
    );
    assert_in_order(
        &lab.read("run.html"),
        &[
            "A program failed.",
            "No writes lost",
            "exited with code 7",
            "calls failed</dt><dd>unknown",
            "What happened to app",
        ],
    );
}

#[test]
fn ci_formats_explain_the_findings_of_a_programs_clients() {
    let lab = lossy_failover();
    output(
        &lab,
        &format!("sweep s.json --seeds 1..2 --junit out.xml -- {COUNTER} one two"),
        1,
    );
    assert_in_order(
        &lab.read("out.xml"),
        &["lost-write", "app/", "program-failed", "went back"],
    );
}

#[test]
#[ignore = "large: a workflow of eight sweeps, comparisons and merges of a program"]
fn checkpoints_belong_to_one_program() {
    let lab = lab_with(json!([]));
    let shard = |command: &str, number: u8, file: &str, code| {
        output(
            &lab,
            &format!(
                "{command} s.json --seeds 0..2 --shard {number}/2 --resume {file} -- bash job.sh"
            ),
            code,
        )
    };
    let compare = "compare --versions 8.1,9.1";
    lab.write("job.sh", "exit 3");
    shard("sweep", 1, "1.json", 1);
    shard("sweep", 2, "2.json", 1);
    shard(compare, 1, "compare.json", 0);
    assert_in_order(
        &output(&lab, "merge 1.json 2.json", 1),
        &["rebound replay s.json --program 'clients=bash job.sh'"],
    );
    lab.write("job.sh", ONE_READ);
    shard("sweep", 2, "other.json", 0);
    for refusal in [
        shard("sweep", 1, "1.json", 2),
        shard(compare, 1, "compare.json", 2),
        output(&lab, "merge 1.json other.json", 2),
    ] {
        assert_in_order(&refusal, &["--program-hash", "--program-hash"]);
    }
}

#[test]
#[ignore = "large: four searches each run the program in many variants of a scenario"]
fn searches_run_the_program_in_every_variant() {
    let lab = lab_with(json!([
        {"at": "300ms", "do": {"pause": {"node": "b", "lasts": "10ms"}}},
        {"at": "500ms", "do": {"refuse": {"node": "a", "lasts": "1s"}}},
    ]));
    lab.write(
        "dial.sh",
        "sleep 1; exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT",
    );
    let run = |command: &str, code| output(&lab, &format!("{command} -- bash dial.sh"), code);
    assert_in_order(
        &run("shrink s.json --out small.json", 0),
        &["replay small.json --program"],
    );
    let small = lab.read("small.json");
    assert!(
        small.contains("refuse") && !small.contains("pause") && !small.contains("dial.sh"),
        "{small}"
    );
    assert_in_order(
        &run("cause s.json", 0),
        &["disappears without this step:", "refuse"],
    );
    assert_in_order(
        &run("sweep s.json --swarm --seeds 0..3 --keep finds", 1),
        &["program-failed", "rebound run finds/", "--program"],
    );
    let varied = report(
        &lab,
        "compare s.json --vary hz=10,20 --seeds 0..2 -- bash dial.sh",
    );
    assert_eq!(
        varied["scenarios"][1]["behaviours"][0]["verdicts"]["flagged"],
        2
    );
}

#[test]
fn an_operator_command_that_the_model_lacks_makes_the_run_inconclusive() {
    let lab = lab_with(json!([]));
    lab.write(
        "send.sh",
        "exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo $* >&3; read <&3",
    );
    let run = |request, code| {
        output(
            &lab,
            &format!("run s.json --program 'operator=bash send.sh {request}'"),
            code,
        )
    };
    assert_in_order(&run("CONFIG REWRITE", 3), &["CONFIG", "--server"]);
    run("CLIENT MAINT_NOTIFICATIONS ON", 0);
}

#[test]
fn mistakes_name_their_fix() {
    let lab = lab_with(json!([]));
    let cases = [
        ("-- no-such-program", "no-such-program"),
        ("--program ap=true", "\"app\""),
        ("--program true", "expected GROUP=COMMAND"),
        ("--program app=true --program app=false", "two programs"),
        ("--program 'app=echo \"'", "closing quote"),
        ("--map db:1=a", "add -- PROGRAM"),
        ("--map db=a -- true", "expected HOST:PORT=TARGET"),
        ("--map [::1]:1=a -- true", "IPv4"),
        ("--map db:1=c -- true", "node, name or Sentinel"),
        (
            "--map localhost:1=a --map 127.0.0.1:1=b -- true",
            "mapped twice",
        ),
        ("--env A=1", "add -- PROGRAM"),
        ("--env NOT_SET_ANYWHERE -- true", "export it"),
    ];
    for (arguments, message) in each_in_ci(3, cases) {
        assert_in_order(
            &output(&lab, &format!("run s.json {arguments}"), 2),
            &[message],
        );
    }
}

#[test]
fn two_dashes_before_a_scenario_only_end_the_options() {
    let lab = lab_with(json!([]));
    lab.write("-t.json", &lab.read("s.json").replace("\"s\"", "\"t\""));
    assert_eq!(report(&lab, "run -- -t.json")["scenario"], "t");
    let both = report(
        &lab,
        "compare --seeds 0..1 --versions 8.1,9.1 s.json -- -t.json",
    );
    assert_eq!(both["scenarios"][1]["scenario"], "t");
}
