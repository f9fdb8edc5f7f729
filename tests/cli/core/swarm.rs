//! `rebound sweep --swarm`: its output, saved scenarios and errors.

use serde_json::{Value, json};

use crate::ROOT;
use crate::sampling::few_or_more;
use crate::support::commands::assert_valid;
use crate::support::program::{CLEAN, Lab};

const SEARCH: [&str; 5] = ["sweep", CLEAN, "--swarm", "--seeds", "0..20"];

/// Returns a folder in which [`CLEAN`] has few clients and a small budget, because the search adds
/// redirect storms to it.
fn lab() -> Lab {
    let lab = Lab::new();
    let mut scenario: Value = serde_json::from_str(&lab.read(CLEAN)).expect("JSON");
    scenario["clients"][0]["count"] = json!(2);
    scenario["clients"][0]["workload"] =
        json!({"pace": {"closed": {"workers": 1, "think": "100ms"}}});
    scenario["network"] = json!({"latency": "2ms"});
    scenario["budget"] = json!({"max_events": 20_000});
    lab.write(CLEAN, &scenario.to_string());
    lab
}

#[test]
fn a_finding_is_saved_as_a_scenario_that_reproduces_it() {
    let lab = lab();
    let seeds = few_or_more("0..3", "0..20");
    let search = ["sweep", CLEAN, "--swarm", "--seeds", seeds];
    let ended = lab.run(&[&search[..], &["--keep", "new/finds", "--verbose"]].concat());
    assert_eq!((ended.code, ended.stderr.as_str()), (1, ""));
    for part in [
        &format!("searched with seeds {seeds}: flagged")[..],
        "  coverage ",
        "  trigger: ",
    ] {
        assert!(ended.stdout.contains(part), "{part}: {}", ended.stdout);
    }
    let heading = ended.stdout.lines().nth(2).unwrap_or_default();
    assert!(heading.ends_with("first seed  found"), "{}", ended.stdout);
    let lines = ended.stdout.lines();
    let again: Vec<&str> = lines
        .filter(|line| line.starts_with("rebound run "))
        .collect();
    assert!(!again.is_empty(), "{}", ended.stdout);
    for line in &again {
        assert_eq!(lab.shell(&format!("{line} --no-advice")).code, 1, "{line}");
    }
    let files = std::fs::read_dir(lab.path("new/finds")).expect("a folder");
    assert_eq!(files.count(), again.len());
}

#[test]
#[ignore = "slow: searches 300 seeds and shrinks every finding"]
fn the_hazards_of_9_1_are_reported_without_a_hint() {
    let lab = lab();
    let anything = &format!("{ROOT}/scenarios/anything.json");
    let search = ["sweep", anything, "--version", "9.1", "--swarm"];
    let ended = lab.run(&[&search[..], &["--seeds", "300..600", "--keep", "finds"]].concat());
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    for hazard in [
        "bounce-role-changes-ab/nothing",
        "connection-storm-by-client/switch-over",
        "two-primaries-several-written/reset",
    ] {
        let kept = lab.path(&format!("finds/{hazard}.json"));
        assert!(kept.exists(), "{hazard}: {}", ended.stdout);
    }
}

#[test]
fn its_json_is_valid_and_the_same_for_any_number_of_threads() {
    let lab = lab();
    let count = few_or_more(3, 20);
    let seeds = format!("0..{count}");
    let of = |jobs| lab.json(&["sweep", CLEAN, "--swarm", "--seeds", &seeds, "--jobs", jobs]);
    let (code, report) = of("1");
    assert_eq!(code, 1);
    assert_valid(&lab, "swarm", &report);
    assert_eq!(report["sweep"]["seeds"]["done"], count);
    let visited = |report: &Value| report["coverage"]["visited"].as_u64();
    assert!(visited(&report) > Some(50));
    assert!(visited(&report) < report["coverage"]["known"].as_u64());
    assert_eq!(of("3").1, report);
}

#[test]
fn the_search_ends_when_it_finds_nothing_new() {
    let lab = lab();
    let search = [
        "sweep",
        CLEAN,
        "--swarm",
        "--seeds",
        "0..100000",
        "--budget",
        "1",
    ];
    let (code, report) = lab.json(&[&search[..], &["--until-covered", "20"]].concat());
    assert_eq!(code, 1);
    assert!(report["sweep"]["seeds"]["done"].as_u64() < Some(10_000));
    assert!(report["coverage"]["seeds_without_new"].as_u64() >= Some(20));
}

#[test]
fn inapplicable_options_are_refused_with_a_reason() {
    let lab = lab();
    for (options, why) in [
        (
            &["--resume", "state.json"][..],
            "depends on the earlier ones",
        ),
        (&["--detail"], "has its own scenario"),
        (&["--verify"], "verifies only the first run"),
        (&["--junit", "tests.xml"], "use --format json"),
        (&["--keep", CLEAN], "cannot create"),
    ] {
        let ended = lab.run(&[&SEARCH[..], options].concat());
        assert_eq!((ended.code, ended.stdout.as_str()), (2, ""), "{options:?}");
        assert!(ended.stderr.contains(why), "{}", ended.stderr);
    }
    let ended = lab.run(&["sweep", CLEAN, "--seeds", "0..9", "--budget", "2"]);
    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("--swarm"), "{}", ended.stderr);
}

/// The seed alone would not reproduce the failure, because the search generated the timeline.
#[test]
fn a_violated_invariant_is_reported_with_a_reproduction() {
    let lab = lab();
    let broken = ["--version", "8.0.1 but promoted-before-asked"];
    let ended = lab.run(&[&SEARCH[..], &broken].concat());
    assert_eq!(ended.code, 70, "{}", ended.stdout);
    let (_, scenario) = (ended.stderr.split_once(" as the scenario ")).expect("a scenario");
    let mut values = serde_json::Deserializer::from_str(scenario).into_iter::<Value>();
    let scenario = values.next().expect("a value").expect("JSON");
    lab.write("again.json", &scenario.to_string());
    let words: Vec<&str> = ended.stderr.split(' ').collect();
    let seed = words
        .iter()
        .position(|word| *word == "seed")
        .expect("a seed")
        + 1;
    let again = ["run", "again.json", "--seed", words[seed]];
    assert_eq!(lab.run(&[&again[..], &broken].concat()).code, 70);
}
