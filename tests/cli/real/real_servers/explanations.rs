//! The explanations of runs on real servers.

use std::os::unix::fs::PermissionsExt;

use rebound_batch::explain::{OutagePhaseCause, run_with_phases};
use rebound_batch::verify::RunSpec;
use rebound_host::ServerBinarySelection;
use rebound_sim::scenario::parse;

use super::{Workspace, server};
use crate::sampling::one_in;
use crate::support::explanations::{assert_opens_with, input};

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn under_five_percent_of_generated_outages_are_unexplained() {
    let selection = ServerBinarySelection::new(server("9.1.0"));
    let version = selection.behaviour().unwrap();
    let (mut total, mut unexplained) = (0, 0);
    for number in one_in(8, 0..40) {
        let scenario = rebound_generate::hosted(number).to_string();
        let case = RunSpec::new(parse(&scenario, "s.json").unwrap().into(), version, 0);
        for outage in run_with_phases(&case).unwrap().1 {
            let lengths = outage.phases.iter().map(|phase| phase.length_ns);
            assert_eq!(lengths.sum::<u64>(), outage.length_ns(), "{number}");
            total += outage.length_ns();
            let unknown =
                (outage.phases.iter()).filter(|it| it.cause == OutagePhaseCause::Unexplained);
            unexplained += unknown.map(|phase| phase.length_ns).sum::<u64>();
        }
    }
    println!("{unexplained} of {total} ns are unexplained");
    assert!(unexplained * 20 < total);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_lost_write_claims_only_what_was_seen() {
    for (name, claim) in one_in(
        2,
        [
            ("deleted-with-slot", "had deleted it by"),
            ("source-dies-in-migration", "No primary returns it"),
        ],
    ) {
        let arguments = format!("run {}", input(name));
        let report = Workspace::new().json(&arguments, &server("7.0.15"));
        let findings = report["findings"].to_string();
        assert!(findings.contains(claim), "{findings}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_refused_replica_is_explained_with_its_log() {
    let arguments = format!("run {}", input("missing-masterauth"));
    let text = Workspace::new().text(&arguments, &server("9.1.0"));
    assert_opens_with(
        &text,
        &[
            "attempts with NOAUTH, and began no resync",
            "`a` has no masterauth",
            "`a` logged",
        ],
    );
    assert!(!text.contains("full resyncs"), "{text}");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn both_legs_of_a_redirect_loop_are_explained() {
    let arguments = format!("run {}", input("ask-moved-loop-after-failover"));
    let text = Workspace::new().text(&arguments, &server("7.0.15"));
    assert_opens_with(
        &text,
        &[
            "between `c` and `a` within",
            "answered ASK a; `a`, a replica since",
        ],
    );
}

#[test]
#[ignore = "slow: needs Redis 6.2.6"]
fn a_lasting_state_names_the_sentinel_behind_it() {
    for (name, seed, reason) in [
        (
            "sentinel-keeps-old-address",
            1,
            "still had `a` marked down, although `a` ran at a new address",
        ),
        (
            "sentinel-keeps-old-address",
            2,
            "sentinel/2 listed `a` as a replica of `a` after its address changed",
        ),
        (
            "sentinel-forgets-old-primary",
            1,
            "when its name had no DNS record, so none demotes it",
        ),
    ] {
        let arguments = format!("run {} --seed {seed}", input(name));
        assert_opens_with(
            &Workspace::new().text(&arguments, &server("6.2.6")),
            &[reason],
        );
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_stalled_failover_has_its_reason() {
    for (name, reason) in one_in(
        5,
        [
            (
                "renamed-config",
                "had answered Sentinel with \"ERR unknown command 'CONFIG'",
            ),
            (
                "replaced-sentinels",
                "Sentinel IDs, of which it could reach only 2",
            ),
            (
                "tilt-without-dns",
                "TILT mode, after a DNS lookup without an answer",
            ),
            ("monitored-again", "too few Sentinels had marked it down"),
            (
                "one-voting-primary",
                "0 of 1 primaries with slots could vote",
            ),
        ],
    ) {
        let text = Workspace::new().text(&format!("run {}", input(name)), &server("9.1.0"));
        assert_opens_with(&text, &[reason]);
        assert!(!text.contains("CLIENT PAUSE"), "{text}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn an_outage_after_a_demotion_names_the_operator() {
    let arguments = format!("run {}", input("operator-demotes-primary"));
    assert_opens_with(
        &Workspace::new().text(&arguments, &server("7.0.15")),
        &["operator's REPLICAOF"],
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_victory_without_votes_is_not_a_reworded_log() {
    let arguments = format!(
        "run {} --set pace.closed.think=500ms",
        input("failover-thrice")
    );
    let findings = Workspace::new().json(&arguments, &server("7.0.15"))["findings"].to_string();
    assert!(
        findings.contains("votes of 0 of 3") && !findings.contains("wording"),
        "{findings}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_crash_at_another_site_is_another_finding() {
    let workspace = Workspace::new();
    let server = workspace.server_with(&server("9.1.0"), "--enable-debug-command yes");
    std::fs::create_dir(workspace.path().join("s")).unwrap();
    workspace.write(
        "s/s.yaml",
        "name: s\nnodes: [{name: a}]\nclients: [{name: app}]",
    );
    // A scenario may not have `DEBUG`, but a program may send it.
    workspace.write(
        "app",
        "#!/bin/bash\nexec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT\n\
        echo GET k >&3; read <&3; cat request >&3; cat <&3; true",
    );
    std::fs::set_permissions(
        workspace.path().join("app"),
        PermissionsExt::from_mode(0o755),
    )
    .unwrap();
    let crash_with = |command: &str| workspace.write("request", &format!("{command}\r\n"));
    let sweep = "sweep s/s.yaml --seeds 0..2 --program app=./app";
    let check = "check --scenarios s --seeds-per-scenario 1 --program app=./app";
    crash_with("DEBUG ASSERT");
    let first = workspace.json(sweep, &server);
    assert_eq!(
        first["real_servers"]["crashes"]["debug.c: 1 == 2"]["runs"], 2,
        "{first}"
    );
    workspace.write("first.json", &first.to_string());
    workspace.text(&format!("{check} --keep"), &server);
    let since = format!("{sweep} --since first.json");
    for (command, is_same) in [("DEBUG ASSERT", true), ("DEBUG SEGFAULT", false)] {
        crash_with(command);
        // The runs end before they can be judged, so even the known crash leaves a doubt.
        let code = workspace.run(&since, &server).status.code();
        assert_eq!(code, Some(if is_same { 3 } else { 1 }));
        let text = workspace.text(check, &server);
        assert_eq!(text.contains("debugCommand"), !is_same, "{text}");
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_run_names_a_known_hazard() {
    let text = Workspace::new().text("run cluster-setslot-in-transaction", &server("9.1.0"));
    assert!(
        text.contains("known hazard \"`CLUSTER SETSLOT` in a"),
        "{text}"
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_reset_replica_is_no_second_primary_but_needs_its_own_shard_id() {
    let arguments = format!("run {} --no-advice", input("reset-replica"));
    let causes = |version| {
        let report = Workspace::new().json(&arguments, &server(version));
        let findings = report["findings"].as_array().unwrap().iter();
        findings
            .map(|finding| finding["cause"].clone())
            .collect::<Vec<_>>()
    };

    assert_eq!(causes("9.1.0"), [""; 0]);
    // The shared ID also hides the new slot from `CLUSTER SHARDS`.
    let old = causes("8.1.1");
    assert!(old.contains(&"shared-shard-id".into()), "{old:?}");
    assert!(!old.contains(&"none-written".into()), "{old:?}");
}

#[test]
#[ignore = "slow: needs REBOUND_OLD_SERVERS"]
fn the_pause_of_a_real_old_release_is_not_the_clients() {
    let servers = format!("--server {}", server("6.2.6").display());
    crate::real::programs::old_releases::check_leftover_pause(&servers);
}

#[test]
#[ignore = "slow: needs REBOUND_OLD_SERVERS"]
fn a_wrong_slot_map_appears_in_the_row_of_the_client_that_it_misleads() {
    crate::real::programs::wire_state::check_wrong_slot_map(&server("7.2.4").display().to_string());
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_replay_quotes_a_real_servers_own_errors() {
    crate::real::programs::exchanges::check_real_errors(&server("7.0.15").to_string_lossy());
}
