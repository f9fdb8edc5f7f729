//! Every kind of file gives the same result however an editor has saved it.

use std::fs;

use crate::release::Release;
use crate::sampling::each_in_ci;

const RUN: &str = "run scenarios/small.json --no-advice";
const SWEEP: &str = "sweep scenarios/small.json --seeds 0..2 -j 1 --no-advice";

const CONFIGURATION: &str = "# Cache\nappendonly yes\nmin-replicas-to-write 1\n";
const MANIFEST: &str = "services:
  cache:
    image: valkey/valkey:8.0.1
    command: valkey-server --appendonly yes
";
const PATCH: &str = "--- a/src/db.c\n+++ b/src/db.c\n@@ -1 +1 @@\n-old\n+new\n";

/// Returns each kind of file, with a command that reads it.
fn readers() -> Vec<(&'static str, String)> {
    let reader = |file, line: &str| (file, line.replace("FILE", file));
    vec![
        reader("scenarios/small.json", RUN),
        reader("typed.yaml", "run FILE"),
        reader("scenarios/regressions.json", "check --scenarios scenarios"),
        reader("schedule.json", &format!("{RUN} --schedule FILE")),
        reader("shard-1.json", "merge FILE shard-2.json"),
        reader("sweep-state.json", &format!("{SWEEP} --since FILE")),
        reader("sweep.json", &format!("{SWEEP} --since FILE")),
        reader("compare.json", "report FILE --out page.html"),
        reader("history.edn", "check-history FILE"),
        reader("session.json", "run FILE --no-advice"),
        reader("deployment.txt", "init FILE --out saved.json --force"),
        reader("valkey.conf", "init FILE --out saved.json --force"),
        reader("compose.yaml", "init FILE --out saved.json --force"),
        reader("fix.diff", "audit --server absent --diff FILE"),
    ]
}

fn files() -> Release {
    let release = Release::named("28c4946");
    for (file, text) in [
        ("valkey.conf", CONFIGURATION),
        ("compose.yaml", MANIFEST),
        ("fix.diff", PATCH),
    ] {
        fs::write(release.path(file), text).expect("a writable copy");
    }
    release
}

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

/// Removes the lines that state how long a command took.
fn without_times(output: &str) -> Vec<&str> {
    output
        .lines()
        .filter(|line| !line.contains("seeds/s"))
        .collect()
}

#[test]
fn a_byte_order_mark_or_crlf_changes_no_result() {
    for (file, line) in readers() {
        let release = files();
        let clean = release.run(&line);
        // Only the audit is refused, for its server, which it looks for after it has read the patch.
        let is_read = clean.code != 2 || clean.stderr.contains("--server absent");
        assert!(is_read, "{}", clean.stderr);

        let text = release.read(file);
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let variants = [
            utf16(&windows, u16::to_le_bytes),
            utf16(&windows, u16::to_be_bytes),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
        ];
        for bytes in each_in_ci(2, variants) {
            let is_marked = rebound_stored::has_byte_order_mark(&bytes);
            fs::write(release.path(file), bytes).expect("a writable copy");
            let outcome = release.expect(&line, &[clean.code]);
            // A server does not start with a marked file, so the report has a warning.
            if file == "valkey.conf" && is_marked {
                assert!(outcome.stdout.contains("byte order mark"));
                continue;
            }
            assert_eq!(
                without_times(&outcome.stdout),
                without_times(&clean.stdout),
                "{file}"
            );
            assert_eq!(outcome.stderr, clean.stderr, "{file}");
        }
    }
}

#[test]
fn a_file_that_is_not_text_is_refused_with_the_cause() {
    for (file, line) in readers() {
        let release = files();
        let unmarked = utf16(&release.read(file), u16::to_le_bytes);
        fs::write(release.path(file), unmarked).expect("a writable copy");

        let stderr = release.expect(&line, &[2]).stderr;
        assert!(stderr.contains(file), "{stderr}");
        assert!(stderr.contains("without a byte order mark"), "{stderr}");
    }
}
