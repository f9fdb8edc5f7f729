//! `rebound test` as a gate: its fixed runs, its failures by request, and the growth of a harm.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s -j 1";
const APP: &str = "-- python3 -S -B worker.py";
const KNOWN: &str = "--since old.json";

/// Returns a folder with a program that appends to the lists `audit` and `ledger`.
fn lab(settings: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("worker.py", include_str!("../../../gates/worker.py"));
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    configure(&lab, settings);
    lab
}

fn configure(lab: &Lab, settings: &str) {
    let defaults = "KEYS = ['audit', 'ledger']; PAUSE = 0.5; TIMEOUT = 0.5; BACKOFF = 0.1; RETRIES = {}; WAIT = None";
    lab.write("settings.py", &format!("{defaults}\n{settings}\n"));
}

fn record(lab: &Lab, options: &str) -> Value {
    let baseline = report(lab, &format!("{TEST} {options} {APP}"));
    lab.write("old.json", &baseline.to_string());
    baseline
}

#[test]
fn a_harmless_resend_hides_no_other_one() {
    let lab = lab("RETRIES = {'audit': 1}");
    let lost_reply = "--failover lost-reply --max-time 0";
    let test =
        |options: &str, code| output(&lab, &format!("{TEST} {lost_reply} {options} {APP}"), code);
    let only_audit = "--accept 'lost-reply:duplicate-write:RPUSH audit'";
    record(&lab, lost_reply);
    test(only_audit, 0);

    configure(&lab, "RETRIES = {'audit': 1, 'ledger': 1}");
    assert_in_order(
        &test(KNOWN, 1),
        &[
            "new: duplicate-write, RPUSH ledger",
            "failed at: RPUSH audit (duplicate-write); RPUSH ledger (duplicate-write).",
            "lost-reply: duplicate-write, RPUSH ledger",
        ],
    );
    test(only_audit, 1);

    configure(&lab, "KEYS = ['trail', 'ledger']; RETRIES = {'trail': 1}");
    assert_in_order(&test(KNOWN, 0), &["ongoing: duplicate-write"]);
}

/// Tests a consumer that takes its jobs with `command`, and drops the one whose reply is lost. A reset
/// of all connections would also fail the call that has added this job, and so excuse its loss.
pub fn check_stranded_job(servers: &str, command: &str) {
    let lab = lab("");
    lab.write("worker.py", include_str!("stranded.py"));

    let test = format!("test {servers} --duration 5s --failover lost-reply --max-time 0");
    let text = output(&lab, &format!("{test} {APP} {command}"), 1);
    assert_in_order(&text, &[&format!("{command} events"), "never handled"]);
}

#[test]
fn a_lost_reply_spares_the_other_connections_and_so_strands_an_accepted_job() {
    check_stranded_job("--version 9.1", "BLPOP");
}

#[test]
fn only_a_step_at_a_request_can_reset_only_its_connection() {
    let lab = Lab::empty();
    let reset = json!({"reset": {"from": "clients", "to": "a", "only_request": true}});
    let scenario = json!({"name": "s", "nodes": [{"name": "a"}], "clients": [{"name": "app"}], "timeline": [{"at": "1s", "do": reset}]});
    lab.write("s.json", &scenario.to_string());

    assert_in_order(
        &output(&lab, "run s.json", 2),
        &["only_request", "expected \"when\""],
    );
}

#[test]
fn the_runs_of_a_time_limit_can_be_repeated_and_a_baseline_repeats_its_own() {
    let lab = lab("KEYS = list('abc')");
    let text = output(
        &lab,
        &format!("{TEST} --failover restart --max-time 1h {APP}"),
        0,
    );
    assert_in_order(&text, &["Tried 3 of 3", "(--extra-runs 2)"]);

    let baseline = record(&lab, "--failover restart --extra-runs 1");
    assert_eq!(baseline["programs"][0]["failovers"][0]["runs"], 2);
    let text = output(&lab, &format!("{TEST} --failover restart {KNOWN} {APP}"), 0);
    assert_in_order(&text, &["Tried 2 of 3"]);
}

#[test]
fn the_default_runs_do_not_depend_on_the_clock() {
    let lab = lab("KEYS = list('abcdefgh')");
    let text = output(&lab, &format!("{TEST} --failover restart {APP}"), 0);
    assert_in_order(&text, &["Tried 3 of 8 possible runs, and left out"]);
}

#[test]
fn a_longer_outage_is_a_regression_since_any_model_and_release() {
    let lab = lab("KEYS = ['audit']");
    let options = "--failover closed-connection --max-time 0";
    let mut baseline = record(&lab, options);
    let row = &baseline["programs"][0]["failovers"][0];
    assert_eq!(row["harm"]["outage_ns"], row["worst"]["outage_ns"]);

    configure(&lab, "KEYS = ['audit']; BACKOFF = 5");
    let gate = format!("{TEST} {options} {KNOWN} --junit out.xml {APP}");
    assert_in_order(
        &output(&lab, &gate, 1),
        &[
            "1 regressed",
            "in 6 of 6 seeds",
            "The longest outage rose from",
            "regressed: outage",
        ],
    );
    assert_in_order(&lab.read("out.xml"), &["<failure", "rose from"]);

    // The shards have run no further seed.
    output(
        &lab,
        &format!("{TEST} {options} --resume state.json {APP}"),
        0,
    );
    assert_in_order(
        &output(&lab, &format!("merge state.json {KNOWN}"), 3),
        &["may have regressed"],
    );

    let mut other_model = baseline.clone();
    other_model["model"] = "1".into();
    lab.write("old.json", &other_model.to_string());
    assert_in_order(
        &output(&lab, &gate, 1),
        &["rose from", "The model has changed too"],
    );

    baseline.as_object_mut().unwrap().remove("fixed_runs");
    lab.write("old.json", &baseline.to_string());
    output(&lab, &gate, 1);
}

#[test]
fn the_commands_of_a_baseline_are_offered_unless_the_program_damages_data_and_work() {
    let lab = lab("KEYS = ['audit']");
    let test =
        format!("{TEST} --failover crash --max-time 0 --max-outage 1s --env TOKEN=hunter2 {APP}");
    let report = lab.shell(&format!("rebound {test}")).stdout;
    assert!(!report.contains("hunter2"), "{report}");

    let commands = report
        .lines()
        .filter(|line| line.starts_with("  rebound test"));
    let run = |command| lab.shell(&format!("TOKEN=hunter2 {command}")).code;
    assert_eq!(commands.map(run).collect::<Vec<_>>(), [1, 0], "{report}");

    configure(&lab, "KEYS = ['audit']; RETRIES = {'audit': 1}");
    let text = output(
        &lab,
        &format!("{TEST} --failover lost-reply --max-time 0 {APP}"),
        1,
    );
    assert!(
        text.contains("duplicate-write") && !text.contains("--since"),
        "{text}"
    );
}

/// Returns the script that the guide to CI saves under this name.
fn script_of_guide(name: &str) -> &'static str {
    let page = include_str!("../../../../docs/results.md");
    let (_, rest) = page
        .split_once(&format!("```sh file={name}\n"))
        .expect(name);
    rest.split_once("```").expect(name).0
}

#[test]
fn the_recipe_of_the_guide_passes_until_a_harm_grows() {
    // This only makes each command smaller.
    const SMALL: &str = r#"rebound() {
        case $1 in
        test) shift; command rebound test --version 9.1 --duration 5s --failover closed-connection "$@" ;;
        drill) command rebound "$@" --drill crash --clients 1 --seeds 1 ;;
        *) command rebound "$@" ;;
        esac
    }"#;
    let lab = lab("KEYS = ['audit']");
    let run = |name| lab.shell(&format!("{SMALL}\n{}", script_of_guide(name)));
    let detect_after = |seconds: u32| {
        let monitor = "sentinel monitor main 10.0.0.1 6379 2";
        let timeout = format!("sentinel down-after-milliseconds main {seconds}000");
        lab.write("sentinel.conf", &format!("{monitor}\n{timeout}\n"));
    };
    lab.write("valkey.conf", "port 6379\nappendonly yes\n");
    detect_after(2);
    output(
        &lab,
        "check clean-failover --keep --seed 25 --version 8.0.0-rc1",
        0,
    );

    run("record-baselines.sh");
    let unchanged = run("gates.sh");
    assert_eq!(
        unchanged.code, 0,
        "{}{}",
        unchanged.stdout, unchanged.stderr
    );

    detect_after(20);
    let slower_sentinels = run("gates.sh");
    assert_eq!(slower_sentinels.code, 1);
    assert_in_order(
        &slower_sentinels.stdout,
        &["1 passed", "crash has regressed"],
    );

    configure(&lab, "KEYS = ['audit']; BACKOFF = 5");
    let slower_program = run("gates.sh");
    assert_eq!(slower_program.code, 1);
    assert_in_order(&slower_program.stdout, &["closed-connection has regressed"]);
}
