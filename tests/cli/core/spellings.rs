//! YAML, standard input, `--set`, and names that are free text.

use serde_json::{Value, json};

use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::program::Lab;
use crate::support::spellings::{NAME, lab};
use crate::support::validators;

fn trace_hash(lab: &Lab, command: &str) -> Value {
    let ended = lab.shell(&format!("{command} --format json --no-advice"));
    let report: Result<Value, _> = serde_json::from_str(&ended.stdout);
    report.unwrap_or_else(|_| panic!("{}", ended.stderr))["trace_hash"].take()
}

#[test]
fn standard_input_is_a_scenario() {
    let lab = lab();
    assert_eq!(
        trace_hash(&lab, "rebound run - < own/s.yaml"),
        trace_hash(&lab, "rebound run own/s")
    );
    lab.shell("cat own/s.yaml | rebound report - --out page.html");
    assert!(lab.read("page.html").contains("rebound replay - --seed 1"));
}

#[test]
fn shards_and_their_commands_keep_the_overrides() {
    let lab = lab();
    let set = "--set 'linger=2 s' --set count=3 --set 10.0.0.1:7001:hz=50 --set masterauth=hunter2";
    for shard in [1, 2] {
        let options = format!("--seeds 2 --shard {shard}/2 --resume {shard}.json");
        lab.shell(&format!("rebound sweep own/s.yaml {set} {options}"));
    }
    let merged = lab.shell("rebound merge 1.json 2.json --html page.html");
    assert_eq!(merged.stderr, "");
    let mut lines = merged.stdout.lines().map(str::trim);
    let printed = lines.find(|line| line.starts_with("rebound run")).unwrap();
    let seed = &printed[printed.find("--seed").unwrap()..];
    let hash = |set: &str| trace_hash(&lab, &format!("rebound run own/s.yaml {set} {seed}"));
    assert_eq!(trace_hash(&lab, printed), hash(set));
    assert_ne!(hash(""), hash(set));
    assert!(lab.read("page.html").contains("--set 10.0.0.1:7001:hz=50"));
    for text in [merged.stdout, lab.read("1.json"), lab.read("page.html")] {
        assert!(!text.contains("hunter2"));
    }
    let other = lab.shell("rebound sweep own/s.yaml --seeds 2 --shard 1/2 --resume 1.json");
    assert!(
        other.code == 2 && other.stderr.contains("--set"),
        "{}",
        other.stderr
    );
}

#[test]
fn unrelated_yaml_in_a_folder_is_passed_over() {
    let lab = lab();
    lab.write("own/compose.yml", "services: {valkey: {image: valkey}}\n");
    let ended = lab.shell("rebound check --scenarios own");
    assert!(!ended.stderr.contains("compose.yml"), "{}", ended.stderr);

    lab.write("own/broken.yml", "name: broken\nnodes: [{name: a}\n");
    let ended = lab.shell("rebound check --scenarios own");
    assert!(ended.stderr.contains("broken.yml:"), "{}", ended.stderr);
    assert_eq!(ended.code, 2);
}

#[test]
fn every_mistake_has_its_line_in_ci() {
    let lab = Lab::empty();
    lab.write(
        "own/s.yml",
        "# a\nname: s\nnodes: [name: a]\nbehavior: x\nconfig: {hz: 0}\n",
    );
    for command in ["check --scenarios own", "sweep own/s.yml --seeds 1"] {
        let ended = lab.shell(&format!("rebound {command} --sarif out.sarif"));
        assert_eq!(ended.stderr.lines().count(), 2, "{}", ended.stderr);
        let results = validators::sarif(&lab.read("out.sarif"));
        let line =
            |it: &Value| it["locations"][0]["physicalLocation"]["region"]["startLine"].clone();
        assert_eq!(results.iter().map(line).collect::<Vec<_>>(), [4, 5]);
    }
}

#[test]
fn names_stay_text_in_ci_formats() {
    let lab = lab();
    let ended = lab.shell(
        "rebound check --scenarios own --seeds-per-scenario 1 --annotations --junit out.xml \
         --sarif out.sarif --summary out.md --html out.html",
    );
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    let annotation = ended
        .stderr
        .lines()
        .find(|line| line.starts_with("::error"));
    assert!(annotation.unwrap().contains("line=15,"), "{}", ended.stderr);
    validators::junit(&lab.read("out.xml"));
    assert_eq!(validators::sarif(&lab.read("out.sarif")).len(), 1);
    for file in ["out.xml", "out.md", "out.html"] {
        assert!(!lab.read(file).contains("a <b>"), "{file}");
    }
}

#[test]
fn names_stay_text_in_diagrams_tables_and_file_names() {
    let lab = lab();
    let output = |command: &str| lab.shell(&format!("rebound {command}")).stdout;
    let svg = output("replay own/s --limit 20 --format svg");
    let svg = roxmltree::Document::parse(&svg).unwrap();
    let mut texts = svg.descendants().filter_map(|node| node.text());
    assert!(texts.any(|text| text.contains(NAME)));
    let mermaid = output("replay own/s --limit 20 --format mermaid");
    assert!(
        mermaid.contains("#lt;b#gt;") && !mermaid.contains("%%"),
        "{mermaid}"
    );
    let compare = "compare own/s --seeds 1 --version v8.0.1,latest --table";
    let cell = format!("\n\"'{}\",9.2.2,", NAME.replace('"', "\"\""));
    assert!(output(&format!("{compare} csv")).contains(&cell));
    assert!(output(&format!("{compare} markdown")).contains("=a &lt;b&gt;&amp;"));
    output("report own/s");
    let page = lab.shell("cat reports/out/a--b*.html").stdout;
    assert!(page.contains("=a &lt;b&gt;") && !page.contains("a <b>"));
    assert!(!page.contains("hunter2"));
}

#[test]
fn the_schema_accepts_alternative_spellings() {
    let schema = Lab::empty().run(&["schema", "scenario"]).stdout;
    let schema = jsonschema::validator_for(&serde_json::from_str(&schema).unwrap()).unwrap();
    let scenario = |timeout: Value| {
        json!({
            "name": "a b",
            "version": 8.1,
            "nodes": [{"name": "a", "version": "redis:7.2-alpine"}],
            "config": {"repl-timeout": 60, "repl-backlog-size": "64mb", "slave-read-only": "no", "masterauth": "x"},
            "sentinel": {"down-after-milliseconds": 5000, "failover_timeout": timeout, "version": "v9"},
        })
    };
    schema.validate(&scenario(json!("1m30s"))).unwrap();
    assert!(!schema.is_valid(&scenario(json!(90))));
}

#[test]
fn common_words_give_the_same_run_and_a_long_fault_extends_the_phases() {
    let lab = Lab::empty();
    let scenario = |[version, library, loss]: [&str; 3], rate: Value| {
        let fault = json!({"from": "app", "to": "a", loss: rate, "lasts": "15s"});
        json!({
            "name": "s", version: "9.1", "nodes": [{"name": "a"}], "network": {loss: rate},
            "clients": [{"name": "app", library: "lettuce"}],
            "timeline": [{"at": "1s", "do": {"loss": fault}}],
        })
    };
    let common = scenario(["version", "library", "loss"], json!("2%"));
    assert_valid(&lab, "scenario", &common);
    lab.write("common.json", &common.to_string());
    let mut canonical = scenario(["behaviour", "policy", "loss_ppm"], json!(20_000));
    canonical["phases"] = json!({"faults_until": "16s", "load_until": "46s"});
    canonical["network"]["loss_ppm"] = json!(1);
    lab.write("canonical.json", &canonical.to_string());
    assert_eq!(
        trace_hash(&lab, "rebound run common"),
        trace_hash(&lab, "rebound run canonical --set loss=2%")
    );
    assert_eq!(
        lab.shell("rebound run clean-failover --set loss=2%").stderr,
        ""
    );
}

#[test]
fn commands_share_their_output_options_and_need_no_seeds() {
    let lab = lab();
    for command in each_in_ci(2, ["run", "sweep", "compare", "check"]) {
        let ended = lab.shell(&format!(
            "rebound {command} own/s --json -o out --html {command}.html"
        ));
        assert_eq!((&*ended.stdout, &*ended.stderr), ("", ""));
        assert!(lab.read(&format!("{command}.html")).contains("</html>"));
        // A command that fails leaves the previous result.
        assert_eq!(lab.run(&[command, "absent", "-o", "out"]).code, 2);
        assert!(lab.read("out").contains(&format!("rebound.{command}/")));
    }
}

#[test]
fn a_release_that_is_newer_than_the_model_runs_as_the_nearest_with_a_warning() {
    let lab = Lab::empty();
    lab.write("s.yaml", "{name: s, nodes: [{name: a}]}");
    lab.write("new.yaml", "{name: s, version: 8.10, nodes: [{name: a}]}");

    for (arguments, nearest) in [
        ("run s.yaml --version 8.10.3", "redis-8.8"),
        ("run new.yaml", "redis-8.8"),
        ("replay s.yaml --version 9.1.99", "9.1.5"),
        ("versions 9.1.99", "9.1.5"),
        ("sweep s.yaml --seeds 0..1 --version valkey:10.0", "9.2.2"),
        ("run s.yaml --version 9.1.99", "9.1.5"),
        ("compare s.yaml --seeds 0..1 --versions 9.1,9.4.1", "9.2.2"),
    ] {
        let ended = lab.shell(&format!("rebound {arguments}"));
        let printed = format!("{} {}", ended.stdout, ended.stderr);
        let words: Vec<&str> = printed.split_whitespace().collect();
        let warning = format!("so it runs as {nearest}, the nearest one");
        assert_eq!(words.join(" ").matches(&warning).count(), 1, "{printed}");
        assert_eq!(ended.code, 0, "{}", ended.stderr);
    }
}
