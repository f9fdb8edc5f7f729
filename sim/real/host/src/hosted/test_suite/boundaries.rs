//! Divides the activity of a suite's servers among its tests, by the results that the suite prints.

use std::collections::BTreeMap;

use rebound_sim::real::test_suite::RecordedTest;

use super::progress::SuiteProgress;
use super::summary::{SuiteActivity, summarize};

/// The most requests and replicated commands that are kept of one test. A load generator sends more.
const MAX_TRAFFIC: usize = 50_000;

/// Returns the name of the test whose result a line states, and whether it has failed.
fn parse_result(line: &str) -> Option<(&str, bool)> {
    // Valkey's main suite, TAP and Go.
    const PREFIXES: [(&str, bool); 6] = [
        ("[ok]: ", false),
        ("[err]: ", true),
        ("ok ", false),
        ("not ok ", true),
        ("--- PASS: ", false),
        ("--- FAIL: ", true),
    ];
    // Valkey's Sentinel suite, unittest, Cargo and pytest.
    const INFIXES: [(&str, bool); 6] = [
        (": OK", false),
        (": FAILED", true),
        (" ... ok", false),
        (" ... FAIL", true),
        (" PASSED", false),
        (" FAILED", true),
    ];

    // TAP prints "ok" for a skipped test, and Go for a package even if it has skipped every test.
    let is_go_package = line.starts_with("ok  \t");
    let is_skipped = line.starts_with("ok ") && line.to_ascii_uppercase().contains("# SKIP");
    if is_go_package || is_skipped {
        return None;
    }

    let prefixed = PREFIXES.iter().find_map(|(marker, has_failed)| {
        let rest = line.strip_prefix(marker)?;
        // The duration or the file follows the name.
        let separator = if rest.ends_with(".tcl") {
            " in "
        } else if rest.ends_with("s)") {
            " ("
        } else {
            "\n"
        };
        Some((
            rest.rsplit_once(separator).map_or(rest, |(name, _)| name),
            *has_failed,
        ))
    });

    prefixed.or_else(|| {
        INFIXES.iter().find_map(|(marker, has_failed)| {
            let (name, _) = line.split_once(marker)?;
            // The Sentinel suite prints the time first, as in `12:34:56> name`.
            let after_time =
                name.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ':');
            Some((after_time.strip_prefix("> ").unwrap_or(name), *has_failed))
        })
    })
}

/// A message between two processes of the suite.
struct RunnerMessage {
    sender: u32,
    text: String,
    /// The number of activities before it.
    position: u64,
}

/// The finished tests of a run, and the activity that belongs to none of them yet.
#[derive(Default)]
pub(super) struct TestBoundaries {
    tests: Vec<RecordedTest>,
    uses_of_names: BTreeMap<String, u32>,
    /// The numbered activities, by the worker process that has started their server.
    open: BTreeMap<u32, Vec<(u64, SuiteActivity)>>,
    activity_count: u64,
    messages: Vec<RunnerMessage>,
    pub(super) progress: SuiteProgress,
}

impl TestBoundaries {
    pub(super) fn add(&mut self, worker: u32, mut activity: SuiteActivity) {
        let open = self.open.entry(worker).or_default();
        if let SuiteActivity::Violation(cause, _) = &activity {
            let place = SuiteActivity::Place(*cause, self.progress.place_of(worker));
            open.push((self.activity_count, place));
        } else if let SuiteActivity::Exchange(exchange) = &mut activity
            && self.progress.is_between_tests(worker)
            && !(exchange.may_write || exchange.reply.name == "CONFIG SET")
        {
            // Of a suite's set-up, a replayed test needs only the data and the settings.
            exchange.learned = None;
        }
        if open.len() < MAX_TRAFFIC
            || matches!(
                activity,
                SuiteActivity::Violation(..) | SuiteActivity::Line(_)
            )
        {
            open.push((self.activity_count, activity));
            self.activity_count += 1;
        }
    }

    /// Handles a write that may tell the suite's main process of a result.
    pub(super) fn on_message(&mut self, sender: u32, bytes: &[u8]) {
        if bytes.len() < 1_000 && !bytes.ends_with(b"\r\n") && self.open.contains_key(&sender) {
            self.messages.push(RunnerMessage {
                sender,
                text: String::from_utf8_lossy(bytes).into_owned(),
                position: self.activity_count,
            });
        }
    }

    /// Handles a line of the suite's output.
    pub(super) fn on_line(&mut self, line: &str) {
        self.progress.on_line(line);
        let Some((name, has_failed)) = parse_result(line.trim_end()) else {
            return;
        };

        // A worker is already in its next test when the result is printed. It has named this one at its
        // start and at its end, and the name of the next one may contain this name too.
        let mentions = self
            .messages
            .iter()
            .enumerate()
            .filter(|(_, message)| message.text.contains(name));
        let activities = match mentions.take(2).last() {
            Some((
                last,
                &RunnerMessage {
                    sender, position, ..
                },
            )) => {
                self.messages
                    .extract_if(..=last, |message| message.sender == sender)
                    .for_each(drop);
                let open = self.open.entry(sender).or_default();
                open.extract_if(.., |(number, _)| *number < position)
                    .collect()
            }
            None => self.take_all(),
        };
        self.end_test(name, has_failed, activities);
    }

    pub(super) fn has_just_ended(&self, name: &str) -> bool {
        self.tests.last().is_some_and(|test| test.name == name)
    }

    fn take_all(&mut self) -> Vec<(u64, SuiteActivity)> {
        self.messages.clear();
        self.open.values_mut().flat_map(std::mem::take).collect()
    }

    fn end_test(&mut self, name: &str, has_failed: bool, activities: Vec<(u64, SuiteActivity)>) {
        let uses = self.uses_of_names.entry(name.to_owned()).or_default();
        *uses += 1;
        let name = if *uses == 1 {
            name.to_owned()
        } else {
            format!("{name} ({uses})")
        };
        self.tests.push(RecordedTest {
            name,
            has_failed,
            ..summarize(activities.into_iter().map(|(_, activity)| activity))
        });
    }

    /// Returns the tests. The last has no name, and holds the activity after the last result.
    pub(super) fn finish(mut self) -> Vec<RecordedTest> {
        let activities = self.take_all();
        self.end_test("", false, activities);
        self.tests
    }
}

#[cfg(test)]
mod tests {
    use rebound_kernel::FileId;
    use rebound_sim::results::Cause;

    use super::*;

    #[test]
    fn a_test_has_the_same_name_whether_it_passes_or_fails() {
        for (passed, failed) in [
            ("[ok]: a in b (3 ms)", "[err]: a in b in tests/x.tcl"),
            ("10:00:01> a in b: OK", "10:00:02> a in b: FAILED: no"),
            ("a in b PASSED [ 50%]", "a in b FAILED [ 50%]"),
        ] {
            assert_eq!(
                [passed, failed].map(parse_result),
                [Some(("a in b", false)), Some(("a in b", true))]
            );
        }
        assert_eq!(parse_result("*** [err]: a in tests/x.tcl"), None);
        assert_eq!(parse_result("ok 1 - a # SKIP slow"), None);
        assert_eq!(parse_result("ok  \tshop\t0.1s"), None);
    }

    #[test]
    fn a_test_ends_when_its_worker_says_so_and_not_when_that_is_printed() {
        let mut tests = TestBoundaries::default();
        tests.add(8, SuiteActivity::Line(9));
        for (line, message) in (0..).zip(["testing GET", "ok GET", "testing GETEX", "ok GETEX"]) {
            tests.add(7, SuiteActivity::Line(line));
            tests.on_message(7, message.as_bytes());
        }
        tests.on_line("[ok]: GET (1 ms)");
        tests.on_line("[ok]: GETEX (1 ms)");
        let lines = tests
            .finish()
            .into_iter()
            .map(|test| Vec::from_iter(test.lines));
        assert_eq!(Vec::from_iter(lines), [vec![0, 1], vec![2, 3], vec![9]]);
    }

    #[test]
    fn a_crash_has_the_file_and_the_unfinished_test_of_its_worker() {
        let mut tests = TestBoundaries::default();
        for (sender, socket, peer, list) in [
            (7, 70, 71, "ready 7 0"),
            (1, 71, 70, "run unit/wait 0"),
            (1, 81, 80, "run unit/other 0"),
            (7, 70, 71, "testing {WAIT blocks} 0"),
            (7, 70, 71, "testing nested 0"),
            (7, 70, 71, "ok nested 3"),
        ] {
            let packet = format!("{}\r\n{list}", list.len());
            tests
                .progress
                .on_write(sender, FileId(socket), FileId(peer), packet.as_bytes());
        }
        tests.add(
            7,
            SuiteActivity::Violation(Cause::ServerCrashed, String::new()),
        );
        let recorded = tests.finish();
        let place = &recorded[0].places[&Cause::ServerCrashed];
        assert_eq!(place.file.as_deref(), Some("unit/wait"));
        assert_eq!(place.test.as_deref(), Some("WAIT blocks"));
    }
}
