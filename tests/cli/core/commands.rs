//! The basic behaviour of each command, and the conformance of its output to its schema.

use rebound_sim::client::PRESETS;
use rebound_sim::valkey::{Remedy, versions};
use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::commands::{assert_valid, validator};
use crate::support::program::{CANARY, CLEAN, Lab, SLOW, with_advice_in_ci};

#[test]
#[ignore = "large: the examples run, explain and keep a built-in scenario at its full size"]
fn the_first_examples_of_the_help_find_explain_and_keep_a_bounce() {
    let lab = Lab::empty();
    let help = lab.run(&["--help"]).stdout;
    let mut examples = help.lines().filter(|line| line.starts_with("  rebound "));

    for (code, text) in [(1, "bounce"), (1, "bounced"), (0, "1 passed")] {
        let example = examples.next().expect("an example");
        let ended = lab.shell(example);
        assert_eq!(ended.code, code, "{example}: {}", ended.stderr);
        assert!(ended.stdout.contains(text), "{example}: {}", ended.stdout);
    }
}

#[test]
fn a_clean_run_is_clean() {
    let lab = Lab::new();
    let cases = [
        &["run", CLEAN][..],
        &["run", CLEAN, "--version", "8.0.0-rc1"],
        &["run", SLOW, "--version", "8.0.1"],
        &["run", SLOW, "--version", "merged"],
    ];
    for arguments in each_in_ci(3, cases) {
        let (code, report) = lab.json(arguments);
        assert_valid(&lab, "run", &report);
        assert_eq!((code, &report["verdict"]), (0, &Value::from("clean")));
        assert_eq!(report["hops"]["max_chain"], 1, "{arguments:?}");
        assert_eq!(report["bounces"]["total"], 0, "{arguments:?}");
        assert_eq!(report["commands"]["unfinished"], 0, "{arguments:?}");
        let text = lab.run(arguments);
        assert_eq!((text.code, text.stderr.as_str()), (0, ""));
        assert!(
            text.stdout
                .lines()
                .next()
                .expect("a line")
                .ends_with(": clean")
        );
        assert!(!text.stdout.contains("rebound replay"), "{}", text.stdout);
    }
}

#[test]
fn a_flagged_run_shows_the_chain_and_the_replay_command() {
    let lab = Lab::new();
    let (code, report) = lab.json(&with_advice_in_ci(&["run", SLOW, "--seed", "3"]));
    assert_valid(&lab, "run", &report);
    assert_eq!((code, &report["seed"]), (1, &Value::from("3")));
    assert!(report["hops"]["max_chain"].as_u64() >= Some(100));
    let findings = report["findings"].as_array().expect("a list");
    let bounce = findings.iter().find(|finding| finding["check"] == "bounce");
    let bounce = bounce.expect("a bounce");
    let hop = |index: usize| &bounce["chain"][index];
    assert_eq!(
        (&hop(0)["bounce"], &hop(1)["bounce"]),
        (&false.into(), &true.into())
    );

    let verbose = with_advice_in_ci(&["run", SLOW, "--seed", "3", "--verbose"]);
    let text = lab.run(&verbose);
    assert_eq!((text.code, text.stderr.as_str()), (1, ""));
    let out = &text.stdout;
    let hash = report["trace_hash"].as_str().expect("a hash");
    assert!(out.contains(&format!("{hash} (reproduced)")));
    for part in [
        "handover-slow under 8.0.0-rc1, seed 3: flagged",
        "  writes       0 lost, 0 executed twice",
        "\nbounce from ",
        "to old: GET #",
        "→ -REDIRECT old:6379",
        " more like it; ",
        "both were replicas",
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
    assert!(out.lines().all(|line| line.chars().count() <= 100), "{out}");
    assert_eq!(out.matches("\nbounce from ").count(), 2);

    assert_eq!(out.lines().last(), out.lines().next());
    let last = out
        .lines()
        .rfind(|line| line.starts_with("rebound "))
        .expect(out);
    let pasted = lab.shell(last);
    assert_eq!((pasted.code, pasted.stderr.as_str()), (1, ""), "{last}");
    let replay = bounce["replay"].as_str().expect("a command");
    assert!(
        replay.starts_with(last) && replay.contains(" --client "),
        "{replay}"
    );
    let of_client = lab.shell(replay);
    assert_eq!((of_client.code, of_client.stderr.as_str()), (1, ""));
}

#[test]
fn the_story_of_a_bounce_is_short_and_complete() {
    let lab = Lab::new();
    let story = lab.run(&["replay", SLOW, "--seed", "3"]);
    assert_eq!((story.code, story.stderr.as_str()), (1, ""));
    let out = &story.stdout;
    assert!(out.lines().count() < 150, "{out}");
    for part in [
        "begins a failover to `new` (waiting-for-sync)",
        "answers the operator's FAILOVER TO new 6379 TIMEOUT 10000: +OK",
        "hands over to `new` (failover-in-progress)",
        "FAULT: its path to `new` is clogged",
        "no node is a primary, since `new` is a replica of `old`",
        "and redirects it to new:6379, because `old` is a replica of `new`",
        "the client sent CLIENT CAPA redirect",
        "; the pause is checked only later",
        "back to `old`: BOUNCE (`old` had already redirected it)",
        " more redirects of ",
        "FAILOVER (\"take over\") from `old`",
        "new         promotes itself",
        "served without delay until",
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
    for part in ["REPLCONF ACK", "handles REPLCONF"] {
        assert!(!out.contains(part), "{part}");
    }
    let all = lab.run(&["replay", SLOW, "--seed", "3", "--all", "--until", "1s"]);
    assert!(all.stdout.contains("receives REPLCONF ACK"));
    assert!(all.stdout.contains("handles REPLCONF"));
}

#[test]
fn output_options_do_not_change_a_run() {
    let lab = Lab::new();
    let (_, plain) = lab.json(&with_advice_in_ci(&["run", CANARY]));
    let with_options = ["run", CANARY, "--verify", "--quiet", "--color", "always"];
    let (_, verified) = lab.json(&with_advice_in_ci(&with_options));
    assert_eq!(plain, verified);
    let hash = plain["trace_hash"].as_str().expect("a hash");
    let text = lab.run(&["run", CANARY, "--no-advice", "--verbose", "--color=always"]);
    assert!(text.stdout.contains(hash));
    // A replay compares its traced run with an untraced one, and exits with 5 if they differ.
    for more in [
        &["--all"][..],
        &["--quiet"],
        &["--limit", "1", "--format", "json"],
    ] {
        let replay = [&["replay", CANARY, "--seed", "1"], more].concat();
        let ended = lab.run(&replay);
        assert_eq!((ended.code, ended.stderr.as_str()), (1, ""), "{more:?}");
    }
    let quiet = lab.run(&["run", CLEAN, "--quiet"]);
    assert_eq!(quiet.stdout, "clean-failover under 8.0.1, seed 1: clean\n");
    let quiet = lab.run(&["run", CANARY, "--quiet"]);
    assert_eq!(quiet.stdout.lines().count(), 2);
}

#[test]
fn colours_appear_only_when_enabled() {
    let lab = Lab::new();
    for line in ["run canary", "run -h", "run --sed", "run absent"] {
        let output = |option| lab.shell(&format!("rebound {line} {option} 2>&1")).stdout;
        assert!(!output("").contains('\x1b'), "{line}");
        let always = output("--color=always");
        assert!(
            always.contains('\x1b') && !always.contains("{1b}"),
            "{always}"
        );
    }
}

#[test]
fn a_recorded_schedule_gives_the_same_run() {
    let lab = Lab::new();
    let run = |option| with_advice_in_ci(&["run", SLOW, "--seed", "5", option, "s.json"]);
    let (code, recorded) = lab.json(&run("--record"));
    let schedule: Value = serde_json::from_str(&lab.read("s.json")).expect("JSON");
    assert_valid(&lab, "schedule", &schedule);
    let (again, followed) = lab.json(&run("--schedule"));
    assert_eq!((code, &recorded), (again, &followed));
    assert_eq!(code, 1);
    let text = lab.run(&run("--schedule"));
    let last = text
        .stdout
        .lines()
        .rfind(|line| line.starts_with("rebound "));
    let last = last.expect("a command");
    assert!(last.ends_with("--schedule s.json"), "{last}");
    assert_eq!(lab.shell(last).code, 1);
}

#[test]
fn a_version_is_chosen_by_name_or_alias() {
    let lab = Lab::new();
    let (_, by_alias) = lab.json(&["run", SLOW, "--version", "8.0"]);
    let (_, by_name) = lab.json(&["run", SLOW, "--version", "8.0.14"]);
    assert_eq!(by_alias, by_name);
    assert_eq!(by_name["behaviour"], "8.0.14");
}

#[test]
fn replay_prints_one_object_a_line() {
    let lab = Lab::new();
    let lines = |more: &[&str]| -> Vec<Value> {
        let arguments = [&["replay", CANARY, "--seed", "1", "--format", "json"], more].concat();
        let ended = lab.run(&arguments);
        assert_eq!((ended.code, ended.stderr.as_str()), (1, ""), "{more:?}");
        let read = |line| serde_json::from_str(line).expect("an object a line");
        ended.stdout.lines().map(read).collect()
    };
    let all = lines(&["--all", "--until", "2s"]);
    let story = lines(&[]);
    assert!(!story.is_empty() && story.len() < 100 && story.len() < all.len());
    let at = |line: &Value| line["at_ns"].as_u64().expect("a time");
    for lines in [&all, &story] {
        assert!(lines.windows(2).all(|pair| at(&pair[0]) <= at(&pair[1])));
    }
    let validator = validator(&lab, "replay");
    assert!(
        story
            .iter()
            .chain(&all)
            .all(|line| validator.is_valid(line))
    );
    assert!(story.iter().any(|line| line["bounce"] == true));
    assert_eq!(lines(&["--limit", "2"]).len(), 2);
    let nodes = lines(&["--all", "--kind", "node,operator"]);
    assert!(!nodes.is_empty());
    assert!(
        nodes
            .iter()
            .all(|line| line["kind"] == "node" || line["kind"] == "operator")
    );
    let early = lines(&["--all", "--until", "500ms"]);
    assert!(early.iter().all(|line| at(line) < 500_000_000));
    let late = lines(&["--all", "--from", "500ms", "--until", "2s"]);
    assert_eq!(early.len() + late.len(), all.len());
    let commands = lines(&["--client", "app/3", "--kind", "command"]);
    assert!(!commands.is_empty());
    assert!(commands.iter().all(|line| line["who"] == "app/3"));
}

#[test]
fn a_remedy_or_a_named_variant_opens_with_its_cures_costs_and_leftovers() {
    let lab = Lab::empty();
    for name in ["state-check", "combined", "merged", "epoch-redirect"] {
        let text = lab.run(&["versions", name]).stdout;
        let opening = text.split("A command passes").next().expect("a part");
        for label in ["Cures: ", "Costs: ", "Leaves: "] {
            assert_eq!(opening.matches(label).count(), 1, "{text}");
        }
    }
}

/// Every spelling of a combination prints the same canonical name and behaves the same.
#[test]
fn a_combination_has_one_name() {
    let lab = Lab::new();
    let canonical = "8.0.1+target-holds+idempotent-promotion";
    let written = "v8.0.1+idempotent-promotion+target-holds";
    let detail = lab.run(&["versions", written]).stdout;
    assert!(detail.starts_with(canonical), "{detail}");
    for part in [
        "failover target                 hold",
        "repeated PSYNC FAILOVER         accept",
        "target-holds (on 8.0.0-rc1, 8.0.1, 8.0.9, 8.1.1, 8.1, 9.0, 9.1, 9.2)",
    ] {
        assert!(detail.contains(part), "{part}: {detail}");
    }
    let (code, listed) = lab.json(&["versions", written]);
    assert_eq!(code, 0);
    assert_valid(&lab, "versions", &listed);
    assert_eq!(listed["behaviours"][0]["base"], "8.0.1");
    assert_eq!(listed["remedies"].as_array().map(Vec::len), Some(2));
    let (code, run) = lab.json(&["run", SLOW, "--version", written]);
    assert_eq!((code, &run["behaviour"]), (0, &Value::from(canonical)));
    let (code, run) = lab.json(&["run", SLOW, "--version", "none+merged"]);
    assert_eq!((code, &run["hops"]["max_chain"]), (0, &Value::from(1)));
    let (code, _) = lab.json(&["run", SLOW, "--version", "none", "--no-advice"]);
    assert_eq!(code, 1);
    let (_, same) = lab.json(&["versions", "none+pause-first+state-check"]);
    assert_eq!(same["behaviours"][0]["name"], "combined");
    // Editors accept combinations too.
    let (_, schema) = lab.json(&["schema", "scenario"]);
    let pattern = &schema["$defs"]["Behaviour"]["anyOf"][1]["pattern"];
    let pattern = pattern.as_str().expect("a pattern");
    assert!(
        pattern.contains("8\\.0\\.1") && pattern.contains("target-holds"),
        "{pattern}"
    );
}

#[test]
fn versions_are_those_of_the_model() {
    let lab = Lab::new();
    let (code, list) = lab.json(&["versions"]);
    assert_eq!(code, 0);
    assert_valid(&lab, "versions", &list);
    let table = lab.run(&["versions", "--verbose"]).stdout;
    assert!(table.lines().all(|line| line.chars().count() <= 100));
    // The table is split into as many parts as needed, each with its own header.
    let (table, clusters) = table.split_once("\nIn cluster mode").expect("two tables");
    let heading: Vec<_> = table
        .lines()
        .filter(|line| line.starts_with("    "))
        .flat_map(str::split_whitespace)
        .collect();
    let names: Vec<_> = versions().iter().map(|version| version.name).collect();
    assert_eq!(heading, names);
    let row = |gate: &str| -> Vec<&str> {
        let parts = table.lines().filter(|line| line.starts_with(gate));
        let cells = parts.flat_map(|line| line.split_whitespace().skip(1));
        cells.collect()
    };
    for (index, version) in versions().iter().enumerate() {
        let listed = &list["behaviours"][index];
        let gates: Vec<_> = version.gates.iter().map(|gate| gate.name()).collect();
        assert_eq!(listed["name"], version.name);
        assert_eq!(listed["gates"], Value::from(gates.clone()));
        assert_eq!(listed["capa"], version.capa);
        for (order, gate) in gates.iter().enumerate() {
            let order = (order + 1).to_string();
            assert_eq!(row(gate)[index], order, "{gate} of {}", version.name);
        }
    }
    let remedies: Vec<_> = Remedy::ALL.into_iter().map(Remedy::name).collect();
    for (index, name) in remedies.iter().enumerate() {
        assert_eq!(list["remedies"][index]["name"], *name);
        assert!(clusters.contains(&format!("\n{name} (on ")), "{clusters}");
    }
    // In cluster mode each version from 8.0.1 on has rules of its own.
    for (name, delay) in [("8.0.1", "0.5-1 s"), ("9.2.2", "T/30")] {
        let index = names.iter().position(|known| *known == name);
        let rules = &list["behaviours"][index.expect("a name")]["cluster"];
        assert_eq!(rules["election delay"], delay, "{name}");
    }
    assert!(clusters.contains("\nelection delay "), "{clusters}");
    // The rules in which the versions differ, according to Valkey's source.
    let rule = |name: &str, field: &str| {
        let index = names
            .iter()
            .position(|known| *known == name)
            .expect("a name");
        list["behaviours"][index][field].clone()
    };
    for (name, while_in_progress, in_multi, blocked_clients) in [
        ("7.2.7", "-", "-", "demotion"),
        ("8.0.0-rc1", "redirect", "leave", "demotion"),
        ("8.0.1", "postpone", "spoil", "demotion"),
        ("8.1.13", "postpone", "spoil", "demotion"),
        ("9.0.9", "postpone", "spoil", "redirect"),
        ("9.1.5", "postpone", "spoil", "redirect"),
        ("state-check", "go on", "leave", "demotion"),
        ("pause-first", "redirect", "leave", "demotion"),
        ("combined", "go on", "leave", "demotion"),
        ("merged", "postpone", "leave", "demotion"),
        ("unblock-at-completion", "postpone", "spoil", "completion"),
        ("redirect-at-completion", "postpone", "spoil", "redirect"),
    ] {
        assert_eq!(rule(name, "while_in_progress"), while_in_progress, "{name}");
        assert_eq!(rule(name, "redirect_in_multi"), in_multi, "{name}");
        assert_eq!(rule(name, "blocked_clients"), blocked_clients, "{name}");
    }
    assert_eq!(
        row("StandaloneRedirect"),
        [
            "-", "-", "-", "-", "4", "4", "4", "4", "4", "4", "4", "4", "-", "-", "-", "-", "4",
            "5", "5", "4", "4", "4"
        ]
    );
    assert_eq!(
        row("ClientPause"),
        [
            "9", "9", "9", "9", "10", "10", "10", "10", "10", "10", "10", "10", "9", "9", "9", "9",
            "10", "4", "4", "10", "10", "10"
        ]
    );
}

#[test]
fn a_version_lists_its_gates_under_its_name_and_its_aliases() {
    let lab = Lab::empty();
    for version in each_in_ci(5, versions().iter()) {
        let detail = lab.run(&["versions", version.name]).stdout;
        assert!(detail.starts_with(version.name), "{detail}");

        for (index, gate) in version.gates.iter().enumerate() {
            let line = format!("  {}. {}\n", index + 1, gate.name());
            assert!(detail.contains(&line), "{detail}");
        }
        for alias in version.aliases {
            assert_eq!(lab.run(&["versions", alias]).stdout, detail);
        }
    }
}

#[test]
fn policies_cite_the_source_of_each_parameter() {
    let lab = Lab::new();
    let (code, list) = lab.json(&["libraries"]);
    assert_eq!(code, 0);
    assert_valid(&lab, "libraries", &list);
    let text = lab.run(&["libraries"]).stdout;
    for (index, preset) in PRESETS.iter().enumerate() {
        assert_eq!(list["policies"][index]["name"], preset.name);
        assert!(
            text.split([' ', ',', '\n']).any(|word| word == preset.name),
            "{text}"
        );
    }
    let (_, one) = lab.json(&["libraries", "iovalkey"]);
    let parameters = one["policies"][0]["parameters"].as_array().expect("a list");
    let parameter = |name: &str| {
        let mut all = parameters.iter();
        let found = all.find(|parameter| parameter["name"] == name);
        found.unwrap_or_else(|| panic!("no {name}"))
    };
    let timeout = parameter("command_timeout");
    assert_eq!(
        (&timeout["value"], &timeout["origin"]),
        (&Value::Null, &"read".into())
    );
    let (_, partly_read) = lab.json(&["libraries", "glide-cluster"]);
    assert!(partly_read.to_string().contains("\"not-looked-up\""));
    assert_eq!(parameter("max_redirects")["origin"], "without-effect");
    let detail = lab.run(&["libraries", "ioredis"]).stdout;
    let line = detail.lines().find(|line| line.contains(" dial_timeout "));
    let line = line.expect("is listed");
    assert!(
        line.ends_with("10s  (built/redis/RedisOptions.js:9)"),
        "{line}"
    );
    let unknown = lab.run(&["libraries", "ioredi"]);
    assert_eq!((unknown.code, unknown.stdout.as_str()), (2, ""));
    let nearest = "no library \"ioredi\" (nearest: \"ioredis\")";
    assert!(unknown.stderr.contains(nearest), "{}", unknown.stderr);
}

#[test]
fn the_scenarios_match_their_schema() {
    let lab = Lab::new();
    for scenario in each_in_ci(3, [CLEAN, SLOW, CANARY]) {
        let value = serde_json::from_str(&lab.read(scenario)).expect("JSON");
        assert_valid(&lab, "scenario", &value);
    }
}

#[test]
fn completions_are_printed_for_each_shell() {
    let lab = Lab::new();
    for shell in each_in_ci(3, ["bash", "zsh", "fish", "elvish", "powershell"]) {
        let ended = lab.run(&["completions", shell]);
        assert_eq!(ended.code, 0);
        assert!(ended.stdout.contains("sweep"), "{shell}");
    }
}
