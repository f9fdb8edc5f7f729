//! The comparison, tried on small crates that go through the real rustdoc.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::sync::LazyLock;

use crate::api::rustdoc::Crates;
use crate::api::{anonymize, breaks, listing, paths_in_table, stable_lines, unlisted_additions};

const RELEASE: &str = "
    pub mod plan {
        #[derive(Clone)]
        pub struct Plan<T> { pub seed: u64, pub input: T }
        impl<T> Plan<T> { pub const fn seed(&self) -> u64 { self.seed } }
        pub enum Fault { Crash, Cut { millis: u32 } }
    }
    pub use plan::Plan;
    pub struct Runner(u8);
    pub trait Sink { fn note(&mut self); fn flush(&mut self) {} }
    pub fn run(plan: &Plan<u8>) -> Option<plan::Fault> { None }
";

const FAULT: &str = "upper::plan::Fault";

static RELEASED: LazyLock<BTreeSet<String>> = LazyLock::new(|| list("", RELEASE));

/// Lists the crate `upper` and its dependency `lower`.
fn list(lower: &str, upper: &str) -> BTreeSet<String> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |command: &str| {
        let mut words = command.split(' ');
        let output = Command::new(words.next().expect("a program"))
            .args(words)
            .args(["--edition=2024", "--crate-type=lib", "--out-dir=."])
            .env("RUSTC_BOOTSTRAP", "1")
            .current_dir(&folder)
            .output()
            .expect("the toolchain runs");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
    };
    fs::write(folder.path().join("lower.rs"), lower).expect("a writable folder");
    fs::write(folder.path().join("upper.rs"), upper).expect("a writable folder");
    let rustdoc = "rustdoc -Zunstable-options --output-format=json --document-hidden-items";
    if !lower.is_empty() {
        run("rustc --emit=metadata lower.rs");
        run(&format!("{rustdoc} lower.rs"));
    }
    run(&format!("{rustdoc} --extern=lower -L. upper.rs"));
    listing::of(&Crates::read(folder.path()))
}

/// Applies all edits at once, since each run of rustdoc takes a second.
fn edited<'a>(edits: impl IntoIterator<Item = (&'a str, &'a str)>) -> BTreeSet<String> {
    let mut source = RELEASE.to_owned();
    for (from, to) in edits {
        assert!(source.contains(from), "{from}");
        source = source.replace(from, to);
    }
    list("", &source)
}

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn each_kind_of_break_is_reported() {
    let changes: &[_] = &[
        ("Plan<u8>", "Plan<u16>", "upper::run fn"),
        ("const fn seed", "fn seed", "Plan::seed const-fn"),
        ("millis: u32", "millis: u64", "Cut::millis field u32"),
        ("#[derive(Clone)]", "", "impl std::clone::Clone"),
        ("Runner(u8)", "Runner(*mut u8)", "impl std::marker::Send"),
        ("self) {}", "self);", "default: upper::Sink::flush"),
        ("Crash,", "Crash, Pause,", "enum: upper::plan::Fault::Pause"),
        (
            "input: T",
            "input: T, pub more: u8",
            "construct: upper::Plan::more",
        ),
        ("pub use", "pub enum A { B } pub use", "]: upper::A"),
        ("pub use", "pub struct C(pub u8); pub use", "]: upper::C"),
    ];
    let removals: &[_] = &[
        ("pub fn run", "fn run", "upper::run fn"),
        ("Crash, ", "", "Fault::Crash variant"),
        ("input: T", "input: T, own: u8", "Plan exhaustive"),
        ("pub enum", "#[non_exhaustive] pub enum", "Fault exhaustive"),
    ];
    let moves: &[_] = &[("pub mod plan", "mod plan", "upper::plan::Plan is")];
    for edits in [changes, removals, moves] {
        let current = edited(edits.iter().map(|(from, to, _)| (*from, *to)));
        let breaks = breaks(&RELEASED, &current, &[]);
        for (from, to, expected) in edits {
            let is_reported = breaks.iter().any(|line| line.contains(expected));
            assert!(is_reported, "{from} -> {to}: {breaks:#?}");
        }
    }
}

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn compatible_changes_pass() {
    let new_types = "#[non_exhaustive] pub enum New { A { a: u8 } } pub struct Opaque(u8); pub use";
    let current = edited([
        ("run(plan:", "run(renamed:"),
        ("impl<T> Plan<T>", "impl<Input> Plan<Input>"),
        ("pub fn run", "#[doc(hidden)] pub fn run"),
        ("Runner(u8);", "Runner { a: u8, b: u8 }"),
        ("note(&mut self);", "note(&mut self) {} fn new(&self) {}"),
        ("pub use", new_types),
        (
            "pub trait",
            "#[doc(hidden)] pub enum Internal { A } pub trait",
        ),
        ("Crash,", "Crash, Pause,"),
    ]);
    let found = breaks(&RELEASED, &current, &[FAULT]);
    assert!(found.is_empty(), "{found:#?}");
    assert_eq!(breaks(&RELEASED, &current, &[]).len(), 1);

    // The next release promises the hidden function, which this one had, but not the hidden enum.
    let stable = stable_lines(&RELEASED, &current);
    let lists = |start: &str| stable.iter().any(|line| line.starts_with(start));
    assert!(lists("upper::run fn") && lists("upper::New enum"));
    assert!(!lists("upper::Internal"));
}

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn a_catalogue_gains_no_fields_and_must_be_an_enum() {
    let current = edited([
        ("millis: u32", "millis: u32, #[doc(hidden)] both_ways: bool"),
        ("input: T", "input: T, pub more: u8"),
    ]);
    let found = breaks(&RELEASED, &current, &[FAULT, "upper::plan::Plan"]);
    let expected = ["enum: upper::Plan", "Plan::more;", "Cut::both_ways;"];
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (found, expected) in found.iter().zip(expected) {
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn only_names_that_no_program_can_write_are_numbered() {
    assert_eq!(
        anonymize("a::B::f fn <T, U: a::C<Item = T>>(&Self, U, Private) -> <T>::Output"),
        "a::B::f fn <$0, $1: a::C<Item = $0>>(&Self, $1, $2) -> <$0>::Output"
    );
}

#[test]
fn catalogues_come_from_their_table_only() {
    let page = "`a::A`\n\n| Catalogue | Enums |\n|---|---|\n| X | `a::B`, `a::C` |\n\n| `a::D` |\n";
    assert_eq!(paths_in_table(page, "Catalogue"), ["a::B", "a::C"]);
}

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn items_may_move_to_another_crate_and_be_renamed() {
    let lower = RELEASE.replace("Plan", "Setup").replace("Fault", "Injury");
    let upper = "
        pub use lower::*;
        pub type Plan<T> = lower::Setup<T>;
        pub mod plan {
            pub use lower::Setup as Plan;
            #[deprecated] pub type Fault = lower::plan::Injury;
        }
    ";
    let found = breaks(&RELEASED, &list(&lower, upper), &[]);
    assert!(found.is_empty(), "{found:#?}");

    let without_alias = upper.replace("pub type Fault", "type Fault");
    let found = breaks(&RELEASED, &list(&lower, &without_alias), &[]);
    assert!(found.contains(&"removed or changed: upper::plan::Fault enum".to_owned()));
}

#[test]
#[ignore = "needs rustdoc's JSON: run .ci/api"]
fn a_new_item_must_be_hidden_or_an_entry_point() {
    let items = "
        pub fn shown() {}
        pub mod extra { pub const LIMIT: u8 = 0; }
        #[non_exhaustive] pub struct Listed { pub member: u8 }
        #[doc(hidden)] pub mod internal { pub struct Inner; }
        mod private { pub struct Exported; }
        #[doc(hidden)] pub use private::Exported;
        impl plan::Fault { pub fn shown(&self) {} #[doc(hidden)] pub fn internal(&self) {} }
        impl Runner { pub fn method(&self) {} }
        pub trait";
    let current = edited([
        ("pub trait", items),
        (
            "Runner(u8);",
            "Runner { own: u8, pub shown: u8, #[doc(hidden)] pub internal: u8 }",
        ),
        ("Crash,", "Crash, Pause(u8),"),
    ]);
    let found = unlisted_additions(
        &RELEASED,
        &current,
        &[FAULT],
        &["upper::Listed", "upper::Runner"],
    );
    let expected = [
        "Runner::method",
        "Runner::shown",
        "extra::LIMIT",
        "plan::Fault::shown",
        "shown",
    ];
    assert_eq!(found, expected.map(|path| format!("upper::{path}")).into());
}
