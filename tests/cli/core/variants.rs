//! End-to-end tests of `rebound compare` on several files, with `--vary` and with `--suggest`.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::deployments::without_null_sections;
use crate::support::program::{CLEAN, Lab};

const FILE: &str = "drill.json";

/// Returns a Sentinel failover whose clients keep writing to the old primary for five seconds.
fn drill() -> Value {
    json!({
        "name": "<b>drill</b>",
        "version": "8.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "sentinel": {"version": "8.1"},
        "clients": [{
            "name": "app",
            "count": 2,
            "library": "lettuce-sentinel",
            "workload": {"pace": {"closed": {"workers": 1, "think": "500ms"}}}
        }],
        "phases": {"faults_until": "20s", "load_until": "30s"},
        "timeline": [{"at": "2s", "do": {"sentinel": {"failover": "classic"}}}]
    })
}

fn lab() -> Lab {
    let lab = Lab::new();
    lab.write(FILE, &drill().to_string());
    lab
}

#[test]
fn the_suggested_pause_saves_the_lost_writes_when_it_is_applied() {
    let lab = lab();
    let (code, report) = lab.json(&["compare", FILE, "--suggest", "--seeds", "0..5"]);
    assert_valid(&lab, "compare", &report);
    assert_eq!(code, 0);
    let rows = report["variants"]["rows"].as_array().expect("rows");
    let pause = rows
        .iter()
        .find(|row| row["label"] == "pause first, disconnect later");
    let pause = pause.expect("the pause");
    assert_eq!(pause["change"]["recommended"], true);
    assert_eq!(pause["figures"]["lost-writes"]["effect"], "lower");

    let mut paused = drill();
    paused["timeline"] = pause["change"]["timeline"][0]["steps"].clone();
    lab.write("paused.json", &paused.to_string());
    let (_, files) = lab.json(&[
        "compare",
        "--side-by-side",
        FILE,
        "paused.json",
        "--seeds",
        "0..5",
    ]);
    let row = &files["variants"]["rows"][1];
    assert_eq!(row["label"], "paused.json");
    assert_eq!(row["figures"], pause["figures"]);
    assert_eq!(row["figures"]["lost-writes"]["mean"], 0.0);
    assert_eq!(row["steps"][0]["at_ns"], 1_900_000_000_u64);
}

#[test]
fn a_varied_value_gives_the_run_of_set_with_any_number_of_threads() {
    let lab = lab();
    let vary = |jobs| {
        let fixed = ["compare", FILE, "--vary", "sentinel.on_switch=5s,0s"];
        lab.json(&[&fixed[..], &["--seeds", "3..4", "--jobs", jobs]].concat())
            .1
    };
    let report = vary("1");
    assert_eq!(report, vary("3"));
    let set = ["run", FILE, "--seed", "3", "--set", "sentinel.on_switch=0s"];
    let lost = |row: usize| &report["variants"]["rows"][row]["figures"]["lost-writes"];
    assert_eq!(
        lost(1)["mean"].as_f64(),
        lab.json(&set).1["writes"]["lost"].as_f64()
    );
    assert_ne!(lost(1)["mean"], lost(0)["mean"]);
    assert_eq!(lost(1)["effect"], "within-noise", "one seed proves nothing");
}

#[test]
fn options_that_cannot_apply_are_refused() {
    let lab = lab();
    for (options, part) in [
        ("--suggest --seeds 0..2", "expected 5 to 1000 seeds"),
        ("--suggest --vary hz=1,2", "cannot be used with"),
        ("--suggest --versions 8.1,9.1", "runs under one version"),
        ("--suggest --seeds 5 --resume state", "keeps no checkpoint"),
        (&format!("{CLEAN} --vary hz=1,2"), "changes one scenario"),
        ("--vary hz=1", "at least two values"),
        ("--vary hz=1,,2", "value 2 is empty"),
        ("--vary repl-timout=1,2", "--vary: the model has no setting"),
        ("--vary requirepass=secret,hush", "value 2 repeats"),
        (
            "--vary behaviour=8.1,9.1 --versions 9.0",
            "changes the version",
        ),
        ("--suggest --html same --summary same", "both name"),
    ] {
        let arguments = ["compare", FILE]
            .into_iter()
            .chain(options.split_whitespace());
        let ended = lab.run(&arguments.collect::<Vec<_>>());
        assert_eq!(ended.code, 2, "{options}");
        assert!(ended.stderr.contains(part), "{options}: {}", ended.stderr);
        assert!(!ended.stderr.contains("secret"), "{}", ended.stderr);
    }
}

#[test]
fn bisect_points_to_suggest_if_nothing_fixes_a_finding() {
    let lab = lab();
    let ended = lab.run(&["bisect", FILE, "--seed", "1", "--check", "lost-write"]);
    let hint = "rebound compare drill.json --suggest";
    assert!(ended.stdout.contains(hint), "{}", ended.stdout);

    let mut real_only = drill();
    real_only["timeline"][0]["do"] = json!({"jump_clock": {"node": "a", "forward": "1s"}});
    lab.write(FILE, &real_only.to_string());
    let refusal = lab.run(&["bisect", FILE]).stderr;
    assert!(refusal.contains("timeline[0]"), "{refusal}");
    assert!(!refusal.contains("--server"), "{refusal}");
}

/// Returns the suggestions for the drill with other `fields`, the best first.
fn suggested_changes(fields: Value, seeds: &str) -> Vec<Value> {
    let mut scenario = drill();
    for (name, value) in fields.as_object().expect("an object") {
        scenario[name] = value.clone();
    }
    let lab = Lab::empty();
    lab.write(FILE, &without_null_sections(scenario).to_string());

    let (_, mut report) = lab.json(&["compare", FILE, "--suggest", "--seeds", seeds]);
    assert_valid(&lab, "compare", &report);
    let rows = report["variants"]["rows"].as_array_mut().unwrap();
    rows[1..]
        .iter_mut()
        .map(|row| row["change"].take())
        .collect()
}

fn best_change(fields: Value, seeds: &str) -> Value {
    let change = suggested_changes(fields, seeds).remove(0);
    assert_eq!(change["recommended"], true, "{change}");
    change
}

#[test]
fn a_library_gets_its_recipe_and_no_parameter_of_the_model() {
    let fields = json!({
        "sentinel": {"down_after": "2s"},
        "clients": [{"name": "app", "library": "ioredis-sentinel", "workload": {
            "pace": {"closed": {"workers": 1, "think": "200ms"}}
        }}],
        "timeline": [{"at": "2s", "do": {"host_down": {"node": "a"}}}],
    });

    let change = best_change(fields, "0..5");
    assert_eq!(
        change["overrides"],
        json!(["app:preset=ioredis-sentinel-recipe"])
    );
    let recipe = change["recipes"][0]["text"].as_str().unwrap();
    assert!(recipe.contains("socketTimeout"), "{recipe}");

    let mut scenario = drill();
    scenario["clients"][0]["library"] = json!("ioredis-sentinel");
    scenario["sentinel"] = json!({"down_after": "2s"});
    scenario["timeline"][0]["do"] = json!({"host_down": {"node": "a"}});
    let lab = Lab::empty();
    lab.write(FILE, &scenario.to_string());
    let printed = lab.run(&["compare", FILE, "--suggest", "--seeds", "0..5"]);
    assert!(
        printed.stdout.contains("socketTimeout"),
        "{}",
        printed.stdout
    );
}

#[test]
fn a_rare_split_vote_gets_a_third_sentinel_and_an_earlier_retry() {
    let fields = json!({
        "version": "9.1",
        "nodes": [{"name": "store"}, {"name": "copy", "replica_of": "store"}],
        "sentinel": {"count": 2, "down_after": "5s", "failover_timeout": "60s", "config_write": "50ms"},
        "clients": [{"name": "app", "library": "sentinel-aware", "workload": {
            "mix": {"set": 1}, "pace": {"closed": {"workers": 1, "think": "500ms"}}
        }}],
        "timeline": [{"at": "10s", "do": {"crash": {"node": "store"}}}],
        "phases": {"faults_until": "140s", "load_until": "150s"},
    });

    let changes = suggested_changes(fields, "196..206");
    assert_eq!(
        changes[0]["overrides"],
        json!(["sentinel:count=3", "quorum=2"])
    );
    assert_eq!(changes[1]["overrides"], json!(["failover-timeout=10000"]));
    assert!(
        changes[..2]
            .iter()
            .all(|change| change["recommended"] == true)
    );
}

#[test]
fn a_proxy_that_keeps_clients_on_a_replica_is_told_to_close_their_sessions() {
    let fields = json!({
        "sentinel": null,
        "names": [{"name": "proxy", "leads_to": ["a", "b"], "health_check": {"every": "200ms"}}],
        "clients": [{"name": "app", "library": "no-capa", "start": "proxy", "workload": {
            "pace": {"closed": {"workers": 1, "think": "100ms"}}
        }}],
        "timeline": [{"at": "2s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
    });

    // A client that leaves a replica by itself does as well.
    let changes = suggested_changes(fields, "0..5");
    let change = changes[..2]
        .iter()
        .find(|change| change["closes_sessions"] == true)
        .unwrap_or_else(|| panic!("{changes:?}"));
    assert!(
        change["runbooks"]
            .to_string()
            .contains("on-marked-down shutdown-sessions")
    );
}
