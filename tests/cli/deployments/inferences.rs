//! A drill blames a difference between servers only if a rerun confirms it.

use serde_json::{Value, json};

use crate::support::program::Lab;

/// Returns the first risk of a drill in which both replicas have these further `lines`.
fn first_risk(drill: &str, lines: &str) -> Value {
    let lab = Lab::empty();
    let server = "protected-mode no\nappendonly yes\nrepl-diskless-sync no\n";
    lab.write("primary.conf", server);
    for name in ["one.conf", "two.conf"] {
        lab.write(name, &format!("{server}replicaof 10.0.0.1 6379\n{lines}"));
    }
    lab.write(
        "sentinel.conf",
        "sentinel monitor db 10.0.0.1 6379 2\nsentinel down-after-milliseconds db 5000\n",
    );

    let ended = lab.shell(&format!(
        "PATH=${{PATH%%:*}} rebound drill primary.conf one.conf two.conf sentinel.conf \
         --placement separate-hosts --drill {drill} --seeds 1 --no-advice --json"
    ));
    let mut report: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    report["risks"][0].take()
}

#[test]
fn a_drill_blames_only_the_difference_that_changes_its_harm() {
    let harmless = "tcp-keepalive 60\nrepl-timeout 70\n";
    let risk = first_risk("planned-failover", harmless);
    assert_eq!(risk["kind"], "recent-writes-lost");
    assert_eq!(risk["primary"], Value::Null);

    let lines = format!("{harmless}appendfsync always\nappendonly no\n");
    let risk = first_risk("quick-restart", &lines);
    assert_eq!(risk["kind"], "old-data-lost");
    assert_eq!(risk["primary"]["settings"], json!(["appendonly"]));
}
