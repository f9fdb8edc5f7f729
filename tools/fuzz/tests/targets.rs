//! Runs every fuzz target on its corpus and on a fixed set of mutated inputs.
//!
//! By default a hundredth of each target's cases runs, and in CI a twentieth. `REBOUND_FUZZ_CASES=all`
//! runs all of them, and `REBOUND_FUZZ_CASES=A..B` runs that range.

#[path = "../../../tests/sampling/mod.rs"]
mod sampling;

use std::io::{Write, stderr};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use allocation_counter::measure;
use rebound_batch::Seeds;
use rebound_fuzz::{Inputs, TARGETS, Target};

/// The timeout of one input. Nearly all take milliseconds, but the machine may be very busy.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the numbers of the mutated inputs to run.
fn cases(target: &Target) -> Seeds {
    let Ok(wanted) = std::env::var("REBOUND_FUZZ_CASES") else {
        return Seeds(0..target.cases.div_ceil(sampling::few_or_more(100, 20)));
    };
    if wanted == "all" {
        return Seeds(0..target.cases);
    }
    let cases = wanted.parse();
    cases.unwrap_or_else(|error| panic!("REBOUND_FUZZ_CASES={wanted}: {error}"))
}

/// Runs a target's inputs under a watchdog and a memory limit.
struct Harness {
    target: &'static Target,
    /// A file with the current input, which survives if the process aborts.
    input: PathBuf,
    tried: Sender<()>,
}

impl Harness {
    fn of(target: &'static Target) -> Harness {
        let input = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fuzz-{}", target.name));
        let (tried, progress) = channel();
        let shown = input.display().to_string();
        std::thread::spawn(move || watch(&progress, &shown));
        Harness {
            target,
            input,
            tried,
        }
    }

    fn run(&self, what: &str, text: &str) {
        std::fs::write(&self.input, text).expect("a file for the input");
        let _label = PanicLabel(what, &self.input);
        let taken = measure(|| (self.target.body)(text)).bytes_max;
        let (least, each) = self.target.memory;
        let most = least + each * text.len() as u64;
        assert!(taken <= most, "{taken} bytes at once: expected {most}");
        let _ = self.tried.send(());
    }
}

/// Exits the process if an input times out.
fn watch(tried: &Receiver<()>, input: &str) {
    loop {
        match tried.recv_timeout(TIMEOUT) {
            Ok(()) => {}
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                // The test harness captures `eprintln`, and its output would be lost on exit.
                let _ = writeln!(stderr(), "no end after {TIMEOUT:?}: {input}");
                std::process::exit(1);
            }
        }
    }
}

/// A guard that names the input if the target panics.
struct PanicLabel<'a>(&'a str, &'a Path);

impl Drop for PanicLabel<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("that was {}, which is in {}", self.0, self.1.display());
        }
    }
}

fn try_all(name: &str) {
    let target = Target::named(name);
    let inputs = Inputs::of(target);
    let harness = Harness::of(target);
    for (file, text) in inputs.corpus() {
        harness.run(&format!("tools/fuzz/corpus/{name}/{file}"), text);
    }
    for case in cases(target).0 {
        harness.run(&format!("case {case}"), &inputs.case(case));
    }
}

macro_rules! tests {
    ($($(#[$attribute:meta])* $name:ident)*) => {
        $(
            #[test]
            $(#[$attribute])*
            fn $name() {
                try_all(stringify!($name));
            }
        )*

        #[test]
        fn no_target_is_forgotten() {
            assert_eq!(TARGETS.each_ref().map(|target| target.name), [$(stringify!($name)),*]);
        }
    };
}

tests! {
    scenario run schedule
    #[ignore = "large: its corpus has redirect loops that run until a limit stops them"]
    recording
    report state history words resp session deployment
}
