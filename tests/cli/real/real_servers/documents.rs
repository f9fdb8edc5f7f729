//! The formats of generated results of `test` and `audit` agree with each other.

use proptest::sample::select;

use super::audit::BROKEN_LINK;
use super::{Workspace, server};
use crate::all_parts::documents::law::ResultFormats;
use crate::all_parts::documents::samples;
use crate::support::program::Lab;

#[test]
#[ignore = "needs real servers"]
fn the_formats_of_a_test_agree() {
    let failovers = select(&["planned", "crash", "planned,crash"][..]);
    let limits = select(&["", "--max-outage 100ms"][..]);
    for (failovers, limit, seed) in samples((failovers, limits, 0..1_000), 4) {
        let lab = Lab::empty();
        lab.write("writer.py", include_str!("../programs/writer.py"));
        let options = format!(
            "--server {} --seed {seed} {limit}",
            server("9.1.0").display()
        );
        for command in [
            format!("test {options} --failover {failovers} --extra-runs 0 -- python3 -S writer.py"),
            format!("test {options} --on-request -- python3 -S writer.py planned"),
        ] {
            ResultFormats::of(&lab, &command).assert_lawful(&command);
        }
    }
}

#[test]
#[ignore = "needs real servers"]
fn the_formats_of_an_audit_agree() {
    // Only the smaller backlogs are a regression.
    let backlogs = select(&[16_384, 20_000, 10_000_000][..]);
    for (backlog, seed) in samples((backlogs, 0..1_000), 4) {
        let workspace = Workspace::new();
        let sound = server("9.1.0");
        let patched = workspace.server_with(&sound, &format!("--repl-backlog-size {backlog}"));
        let lab = Lab::empty();
        lab.write("link.json", BROKEN_LINK);
        let command = format!(
            "audit link.json --server {} --baseline {} --seeds {seed}..{}",
            patched.display(),
            sound.display(),
            seed + 1
        );
        ResultFormats::of(&lab, &command).assert_lawful(&command);
    }
}
