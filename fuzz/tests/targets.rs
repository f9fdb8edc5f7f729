//! Every target with its corpus, and with the same changed inputs each time.
//!
//! `REBOUND_FUZZ_CASES=A..B` says which changed inputs are tried instead of the usual ones.
//! By default a twentieth of each target's cases is tried; `REBOUND_FUZZ_CASES=all` tries them all.

use std::io::{Write, stderr};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use allocation_counter::measure;
use rebound_batch::Seeds;
use rebound_fuzz::{Inputs, TARGETS, Target};

/// How long an input may take. Nearly all take milliseconds, but a machine can be very busy.
const LONGEST: Duration = Duration::from_secs(120);

/// The changed inputs that are tried, by number.
fn cases(target: &Target) -> Seeds {
    let Ok(wanted) = std::env::var("REBOUND_FUZZ_CASES") else {
        return Seeds(0..target.cases.div_ceil(20));
    };
    if wanted == "all" {
        return Seeds(0..target.cases);
    }
    let cases = wanted.parse();
    cases.unwrap_or_else(|error| panic!("REBOUND_FUZZ_CASES={wanted}: {error}"))
}

/// Gives a target its inputs, one after the other.
struct Trial {
    target: &'static Target,
    /// The file with the input that is being tried. It stays if the whole process is taken down.
    input: PathBuf,
    tried: Sender<()>,
}

impl Trial {
    fn of(target: &'static Target) -> Trial {
        let input = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fuzz-{}", target.name));
        let (tried, hears) = channel();
        let shown = input.display().to_string();
        std::thread::spawn(move || watch(&hears, &shown));
        Trial {
            target,
            input,
            tried,
        }
    }

    fn give(&self, what: &str, text: &str) {
        std::fs::write(&self.input, text).expect("a file for the input");
        let _named = Named(what, &self.input);
        let taken = measure(|| (self.target.body)(text)).bytes_max;
        let (least, each) = self.target.memory;
        let most = least + each * text.len() as u64;
        assert!(taken <= most, "{taken} bytes at once: expected {most}");
        let _ = self.tried.send(());
    }
}

/// Ends the process if an input has no end.
fn watch(tried: &Receiver<()>, input: &str) {
    loop {
        match tried.recv_timeout(LONGEST) {
            Ok(()) => {}
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                // What `eprintln` says in a test is lost with the process.
                let _ = writeln!(stderr(), "no end after {LONGEST:?}: {input}");
                std::process::exit(1);
            }
        }
    }
}

/// Says which input it was, if the target panics.
struct Named<'a>(&'a str, &'a Path);

impl Drop for Named<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("that was {}, which is in {}", self.0, self.1.display());
        }
    }
}

fn try_all(name: &str) {
    let target = Target::named(name);
    let inputs = Inputs::of(target);
    let trial = Trial::of(target);
    for (file, text) in inputs.corpus() {
        trial.give(&format!("fuzz/corpus/{name}/{file}"), text);
    }
    for case in cases(target).0 {
        trial.give(&format!("case {case}"), &inputs.case(case));
    }
}

macro_rules! tests {
    ($($name:ident)*) => {
        $(
            #[test]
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

tests!(scenario run schedule recording report state history words resp session);
