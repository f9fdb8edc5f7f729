//! The settings and commands that an audit draws from a build.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_generate::setup::{self, BuildInputs};
use rebound_host::ServerBinarySelection;
use rebound_net::HostId;
use rebound_sim::real::catalog::BuildCatalog;
use rebound_sim::real::launcher_for;
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::Behaviour;
use rebound_sim::{ScenarioRunner, scenario};
use serde_json::json;

use super::{Workspace, server};
use crate::sampling::{few_or_all, one_in};

fn probe(version: &str) -> (&'static Behaviour, BuildCatalog) {
    let build = ServerBinarySelection::new(server(version))
        .behaviour()
        .unwrap();
    (
        build,
        launcher_for(build)
            .unwrap()
            .unwrap()
            .query_catalog()
            .unwrap(),
    )
}

#[test]
#[ignore = "needs real servers"]
fn a_build_reports_its_settings_and_commands_and_those_that_its_predecessor_lacks() {
    let catalog = probe("9.1.0").1;
    // The expected values are those of valkey.conf.
    for (name, values, is_mutable) in [
        ("appendfsync", "always no", true),
        ("aof-timestamp-enabled", "yes", true),
        ("active-expire-effort", "2 4", true),
        ("rdbchecksum", "no", false),
        ("loglevel", "debug verbose", true),
    ] {
        let setting = &catalog.settings[name];
        assert_eq!(
            (&*setting.values.join(" "), setting.is_mutable),
            (values, is_mutable),
            "{name}"
        );
    }
    for refused in [
        "dir",
        "port",
        "io-threads",
        "requirepass",
        "slave-read-only",
    ] {
        assert!(!catalog.settings.contains_key(refused), "{refused}");
    }
    assert!(catalog.sentinel_commands.contains_key("SENTINEL CKQUORUM"));
    assert!(!catalog.sentinel_commands.contains_key("GET"));
    let new = BuildInputs::new(&catalog, &probe("9.0.3").1).preferred_names();
    let is_new = ["cluster-config-save-behavior", "HGETDEL", "hz", "GET"]
        .map(|name| new.contains(&name.to_owned()));
    assert_eq!(is_new, [true, true, false, false], "{new:?}");
}

/// A sink that keeps the lines with the replies to raw commands.
#[derive(Default)]
struct ReplyLines(BTreeSet<String>);

impl Sink for ReplyLines {
    fn record(&mut self, _: &Record) {}

    fn log(&mut self, _: Time, _: HostId, line: &str) {
        let reply = line.strip_prefix("(the reply to the operator's ");
        self.0.extend(reply.map(str::to_owned));
    }
}

#[test]
#[ignore = "slow: needs real servers"]
fn a_server_starts_with_the_drawn_settings_and_parses_the_drawn_commands() {
    let (build, catalog) = probe("9.1.0");
    let (inputs, mut replies) = (BuildInputs::new(&catalog, &catalog), ReplyLines::default());
    for number in one_in(4, 0..18) {
        let mut document = setup::generate(number, (9, 1), &inputs).scenario;
        document["clients"] = json!([]);
        let steps = document["timeline"].as_array_mut().unwrap();
        // The commands that are cut short have another connection.
        steps.retain(|step| step["do"].get("send").is_some());
        steps.retain(|step| step["do"]["send"].get("connection").is_none());
        let plan = scenario::parse(&document.to_string(), "setup.json").unwrap();
        ScenarioRunner::new(plan.into(), build)
            .try_run(0, &mut replies)
            .unwrap();
    }
    let complaints = [
        "syntax error",
        "wrong number of arg",
        "not an integer",
        "unknown",
    ];
    let is_malformed = |reply: &&String| {
        reply.contains("ERR") && complaints.iter().any(|text| reply.contains(text))
    };
    let malformed = Vec::from_iter(replies.0.iter().filter(is_malformed));
    assert!(
        replies.0.len() > few_or_all(100, 600),
        "{}",
        replies.0.len()
    );
    // The documentation does not say which options exclude each other.
    assert!(malformed.len() * 50 < replies.0.len(), "{malformed:#?}");
}

#[test]
#[ignore = "needs real servers"]
fn a_released_checkpoint_is_refused_for_its_model_version_and_not_for_its_setups() {
    let stored = &crate::archives::read("69a27bf", "shard-audit-1.json");
    let workspace = Workspace::new();
    workspace.write("old.json", stored);
    let output = workspace.run("audit --seeds 2 --resume old.json", &server("9.1.0"));
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{message}");
    assert!(message.contains("model version 11"), "{message}");
    assert_eq!(
        std::fs::read_to_string(workspace.path().join("old.json")).unwrap(),
        *stored
    );
}
