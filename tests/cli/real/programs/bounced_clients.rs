//! A program in the list of bounced clients.

use serde_json::json;

use super::{BUILTIN_SLEEP, lab_with};
use crate::support::bounced_clients::assert_agrees_with_replay;

/// Writes ten times, and follows every redirect.
const FOLLOWER: &str = r#"
address=$REBOUND_HOST:$REBOUND_PORT
for n in {1..10}; do
    while exec 3<>"/dev/tcp/${address/://}"; do
        echo "CLIENT CAPA redirect" >&3 && read -r <&3
        echo "SET k $n" >&3 && IFS=$' \r' read -r reply target <&3
        sleep 0.05
        [ "$reply" = -REDIRECT ] || break
        address=$target
    done
done"#;

#[test]
fn a_program_agrees_with_its_events() {
    let lab = lab_with(json!([
        {"at": "300ms", "do": {"command": {"node": "a", "run": ["REPLICAOF b 6379"]}}},
        {"at": "700ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}},
    ]));
    lab.write("app.sh", &format!("{BUILTIN_SLEEP}{FOLLOWER}"));
    assert_eq!(assert_agrees_with_replay(&lab, "s.json -- bash app.sh"), 1);
}

#[test]
fn a_program_in_the_loop_of_a_hand_over_gets_no_fix_that_was_not_run() {
    let stall = json!({"clog": {"from": "a", "to": "b", "lasts": "400ms"}});
    let lab = lab_with(json!([
        {"at": "100ms", "do": {"command": {"node": "a", "run": ["FAILOVER TIMEOUT 5000"]}}},
        {"when": {"node": "a", "failover_state": "failover-in-progress"}, "do": stall},
    ]));
    let reader = FOLLOWER.replace("SET k $n", "GET k");
    lab.write("app.sh", &format!("{BUILTIN_SLEEP}{reader}"));
    let options = "s.json --version 8.0.0-rc1";

    let run = lab
        .shell(&format!("rebound run {options} -- bash app.sh"))
        .stdout;
    assert!(
        run.contains("operator to a: FAILOVER TIMEOUT 5000"),
        "{run}"
    );
    assert!(!run.contains("Upgrade to"), "{run}");

    let limits = "--max-time 0 --max-outage 100ms";
    let line = format!("rebound test {options} --failover drill {limits} -- bash app.sh");
    let test = lab.shell(&line).stdout;
    assert!(test.contains("-REDIRECT"), "{test}");
    // An application's author cannot change the servers.
    assert!(!test.contains("Upgrade to"), "{test}");
}
