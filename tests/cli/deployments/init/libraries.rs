//! The choice of a preset from the library and version that `CLIENT LIST` reports.

use super::{init, lab, table};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const QUICK: &str = "--seeds 1 --no-advice --set pace.closed.think=1s";

fn lab_with(name: &str, version: &str) -> Lab {
    let lab = lab();
    lab.write("server", "port 6379\n");
    lab.write("monitor", "sentinel monitor prod 10.0.0.1 6379 2\n");
    lab.write(
        "clients",
        &format!("id=7 addr=a:1 flags=N cmd=set lib-name={name} lib-ver={version}\n"),
    );
    lab
}

#[test]
fn the_reported_version_decides_the_verdict() {
    for (library, failing, passing, drill) in each_in_ci(
        3,
        [
            (
                "redis-py",
                "5.2.1",
                "8.2.1",
                "nodes --drill silent-host --max-outage 40s",
            ),
            (
                "Lettuce",
                "6.6.0.RELEASE/643bd47",
                "7.7.0.RELEASE/1",
                "nodes --drill crash --max-outage 45s --set unsent_timeout=2s",
            ),
            (
                "SE.Redis",
                "2.8.0.1",
                "3.1.31.0",
                "monitor --drill planned-failover --max-outage 10s --max-lost-writes 100",
            ),
        ],
    ) {
        for (version, expected) in [(failing, 1), (passing, 0)] {
            let lab = lab_with(library, version);
            let (code, report) = table(&lab, &format!("clients {drill} {QUICK}"));
            assert_eq!(code, expected, "{library} {version}: {report}");
        }
    }
}

#[test]
fn an_uncovered_client_is_an_unknown_until_the_user_chooses_a_preset() {
    for (library, version) in [("predis", "2.3.0"), ("jedis", "12.0.0")] {
        let lab = lab_with(library, version);
        let drill = format!("nodes clients --drill planned-failover --max-outage 10s {QUICK}");

        let (code, report) = table(&lab, &drill);
        let unknown = format!("No model covers {library} {version}");
        assert_eq!(code, 3, "{report}");
        assert!(report.to_string().contains(&unknown), "{report}");

        assert_eq!(table(&lab, &format!("{drill} --client jedis")).0, 0);
    }
}

#[test]
fn a_library_does_not_follow_redirects_by_default() {
    for (library, version) in [
        ("SE.Redis", "3.1.31.0"),
        ("redisson", "4.7.0"),
        ("valkey", "1.0.76"),
    ] {
        let lab = lab_with(library, version);
        let drill = "server clients --replicas 1 --drill planned-failover --max-outage 10s";
        assert_eq!(table(&lab, &format!("{drill} {QUICK}")).0, 1, "{library}");
    }
}

#[test]
fn a_saved_state_keeps_the_version() {
    let lab = lab_with("redis-py", "5.2.1+canary");
    let cli = r#"case "$*" in
        *INFO) printf 'run_id:db\nvalkey_version:8.0.1\nrole:master\n' ;;
        *CONFIG*) printf '1) "%s"\n' appendonly no ;;
        *LIST) cat clients ;;
    esac"#;
    lab.write("cli", cli);

    init(&lab, "--cli 'sh cli' --save state");
    assert_eq!(
        init(&lab, "state")["scenario"]["clients"][0]["library"],
        "redis-py-5"
    );
}

#[test]
fn the_assumptions_state_the_limits_of_a_preset() {
    let lab = lab_with("redis-py", "");
    for (arguments, expected) in [
        ("server clients", "redis-py reports no version"),
        ("server clients", "--client redis-py-from-url"),
        (
            "monitor --client lettuce",
            "--client lettuce-master-replica",
        ),
        ("nodes --client libvalkey", "never compared"),
    ] {
        let assumptions = init(&lab, arguments)["assumptions"].to_string();
        assert!(assumptions.contains(expected), "{assumptions}");
    }
}

#[test]
fn a_recipe_is_found_in_the_mode_of_the_deployment() {
    let report = init(&lab(), "nodes --client lettuce-recipe");
    assert_eq!(
        report["scenario"]["clients"][0]["library"],
        "lettuce-cluster-recipe"
    );
}
