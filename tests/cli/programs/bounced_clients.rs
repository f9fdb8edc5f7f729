//! A program in the list of bounced clients.

use serde_json::json;

use super::lab_with;
use crate::bounced_clients::assert_agrees_with_replay;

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
    lab.write("app.sh", FOLLOWER);
    assert_eq!(assert_agrees_with_replay(&lab, "s.json -- bash app.sh"), 1);
}
