//! `rebound check-history` on every input format, on histories of runs, and on public histories
//! with published verdicts.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::sampling::{each_in_ci, one_in};
use crate::support::commands::assert_valid;
use crate::support::program::{CANARY, Lab, advice_in_ci};

/// Returns a folder with the small histories that are stored beside this file.
fn lab() -> Lab {
    let lab = Lab::new();
    let own = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/specialists/histories");
    for entry in std::fs::read_dir(own).expect("histories") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy();
        let text = std::fs::read_to_string(&path).expect("a history");
        lab.write(&name, &text);
    }
    lab
}

#[test]
fn each_history_format_is_parsed_and_checked() {
    let lab = lab();
    for (file, more, code, verdict, model) in [
        (
            "cas-register.edn",
            &[][..],
            0,
            "linearizable",
            "cas-register",
        ),
        ("stale-read.log", &[], 1, "not-linearizable", "cas-register"),
        ("lost-append.edn", &[], 1, "not-linearizable", "kv"),
        ("two-holders.edn", &[], 1, "not-linearizable", "mutex"),
        (
            "transactions.edn",
            &[],
            1,
            "not-linearizable",
            "multi-register",
        ),
        (
            "transactions.edn",
            &["--initial", "7"],
            0,
            "linearizable",
            "multi-register",
        ),
        ("many-registers.edn", &[], 0, "linearizable", "register"),
        (
            "many-registers.edn",
            &["--model", "cas-register"],
            0,
            "linearizable",
            "cas-register",
        ),
    ] {
        let (ended, report) = lab.json(&[&["check-history", file], more].concat());
        assert_valid(&lab, "check-history", &report);
        let found = &report["histories"][0];
        assert_eq!(
            (ended, &found["verdict"], &found["model"]),
            (code, &verdict.into(), &model.into()),
            "{file} {more:?}: {found}"
        );
        assert_eq!(found["guessed"], more.first() != Some(&"--model"));
    }
}

#[test]
fn an_operation_that_cannot_be_linearized_is_explained() {
    let lab = lab();
    let ended = lab.run(&["check-history", "stale-read.log", "cas-register.edn"]);
    assert_eq!((ended.code, ended.stderr.as_str()), (1, ""));
    assert_eq!(
        ended.stdout,
        "stale-read.log: not linearizable
  model        cas-register (guessed)
  operations   4: 4 took effect, 0 had no effect, 0 of unknown outcome
  read by process 0 (lines 7 to 8) returned 1, and no order explains that. The history before it (2
  operations) is linearizable. Possible values: 2 or 3.
cas-register.edn: linearizable
  model        cas-register (guessed)
  operations   6: 4 took effect, 1 had no effect, 1 of unknown outcome
1 linearizable, 1 not linearizable, 0 undecided
"
    );
    for (file, part) in [
        (
            "lost-append.edn",
            "get on key \"a\" by process 1 (lines 7 to 8) returned \"y\"",
        ),
        ("lost-append.edn", "Possible values: \"xy\" or \"yx\"."),
        (
            "two-holders.edn",
            "acquire by process 1 (lines 3 to 4) took effect",
        ),
        ("two-holders.edn", "Possible values: held."),
        ("transactions.edn", "No operation wrote 7"),
    ] {
        let text = lab.run(&["check-history", file]).stdout;
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(part), "{part}: {text}");
    }
    let quiet = lab.run(&["check-history", "--quiet", "two-holders.edn"]);
    assert_eq!(quiet.stdout, "two-holders.edn: not linearizable\n");
}

#[test]
fn a_malformed_history_is_refused_with_its_location() {
    let lab = Lab::new();
    let invoke = "{:process 0, :type :invoke, :f :read, :value nil}";
    let cases = [
        (
            "{:name 1",
            &["line 1, column 9", "unexpected end of input"][..],
        ),
        ("hello", &["line 1", "expected a history", "found `hello`"]),
        ("[{:process 0, :type :invoke}]", &["line 1", "has no :f"]),
        ("[\n[1]]", &["line 2", "expected a map", "found [1]"]),
        (
            "[{:process 0, :type :begin, :f :read}]",
            &["for :type, found :begin"],
        ),
        (
            &format!("[{invoke}\n\n{invoke}]"),
            &["line 3", "its previous one, on line 1"],
        ),
        (
            "{:process 0, :type :ok, :f :read}",
            &["line 1", "did not invoke"],
        ),
        (&format!("[{invoke}"), &["expected `]` to close line 1"]),
        (&format!("[{invoke}\n}}]"), &["line 2, column 1", "`}`"]),
        (
            "{:process 0, :type :invoke, :f :enqueue}",
            &["expected read, write, cas", "found :enqueue"],
        ),
        (
            &format!("{invoke}{{:process 1, :type :invoke, :f :txn}}"),
            &["expected an operation of a register, found :txn"],
        ),
        (
            "{:process 0, :type :invoke, :f :cas, :value 3}",
            &["expected a pair of the old", "found 3"],
        ),
        (
            "{:process 0, :type :invoke, :f :txn, :value [[:x 1 2]]}",
            &["expected steps such as", "found [:x 1 2]"],
        ),
        (&"[".repeat(300_000), &["broken.edn", "line 1"]),
        (
            &["[".repeat(300_000), "]".repeat(300_000)].concat(),
            &["nested more than 100 levels deep"],
        ),
    ];
    for (text, parts) in each_in_ci(3, cases) {
        lab.write("broken.edn", text);
        let ended = lab.run(&["check-history", "broken.edn"]);
        let said = &ended.stderr;
        assert_eq!((ended.code, &*ended.stdout), (2, ""), "{text:.80}: {said}");
        assert!(said.starts_with("rebound: broken.edn: "), "{said}");
        assert_eq!(said.lines().count(), 1, "{said}");
        for part in parts {
            assert!(said.contains(part), "{part}: {said}");
        }
    }
    lab.write("read.edn", invoke);
    for (more, part) in [
        (
            &["read.edn", "--model", "mutex"][..],
            ":read: a mutex has only :acquire, :release",
        ),
        (&["read.edn", "--model", "muetx"], "'mutex'"),
        (
            &["read.edn", "--initial", "["],
            "the initial value is not valid EDN",
        ),
        (&["none.edn"], "cannot read none.edn"),
        (&["."], "directory"),
        (&[], "<FILE>"),
    ] {
        let ended = lab.run(&[&["check-history"], more].concat());
        assert_eq!((ended.code, &*ended.stdout), (2, ""), "{more:?}");
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
    }
    lab.write("empty.edn", "[]");
    let empty = lab.run(&["check-history", "empty.edn"]);
    assert_eq!(empty.code, 4);
    assert!(
        empty.stderr.contains("there is no operation"),
        "{}",
        empty.stderr
    );
}

/// A register with too many concurrent operations is reported as undecided, never with a wrong
/// verdict.
#[test]
fn a_history_that_exceeds_the_search_limit_is_undecided() {
    let lab = Lab::new();
    let line = |process, stage, value| {
        format!("{{:process {process}, :type :{stage}, :f :write, :value {value}}}\n")
    };
    let stages = ["invoke", "ok"].into_iter();
    let all =
        stages.flat_map(|stage| (0..129).map(move |process| line(process, stage, process % 3)));
    lab.write("wide.edn", &all.collect::<String>());
    let (code, report) = lab.json(&["check-history", "wide.edn"]);
    assert_eq!(
        (code, &report["histories"][0]["verdict"]),
        (3, &"undecided".into())
    );
    let why = report["histories"][0]["why"].as_str().expect("a reason");
    assert!(why.contains("the limit is 128"), "{why}");
}

/// `check-history` gives a run's history file the same verdict as the run's own check.
#[test]
fn the_history_of_a_run_gets_the_verdict_of_the_run() {
    let lab = lab();
    for name in each_in_ci(2, ["two-histories", "one-history"]) {
        let own = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("scenarios/{name}.json"));
        let scenario = own.to_string_lossy().into_owned();
        for seed in one_in(2, ["1", "2"]) {
            let run = [&["run", &scenario, "--seed", seed], advice_in_ci()].concat();
            let (_, report) = lab.json(&[&run[..], &["--history", "run.edn"]].concat());
            let (_, plain) = lab.json(&run);
            assert_eq!(report, plain, "writing a history changes nothing");
            let keys = report["findings_total"]["linearizability"]
                .as_u64()
                .unwrap_or(0);
            let (code, judged) = lab.json(&["check-history", "run.edn"]);
            let misfits = judged["histories"][0]["misfits"]
                .as_array()
                .expect("a list");
            assert_eq!(misfits.len() as u64, keys, "{name}, seed {seed}");
            assert_eq!(code, i32::from(keys > 0), "{name}, seed {seed}");
            let total = judged["histories"][0]["operations"]["total"].as_u64();
            assert!(total > Some(100), "{total:?}");
        }
    }
    let both = ["run", CANARY, "--history", "a", "--record", "./a"];
    let ended = lab.run(&both);
    assert_eq!(ended.code, 2, "{}", ended.stderr);
    assert!(
        ended.stderr.contains("expected a file for each"),
        "{}",
        ended.stderr
    );
    assert!(!lab.path("a").exists());
}

/// Checks the published verdicts of the histories in `REBOUND_HISTORIES`: Porcupine's tests in
/// `porcupine`, with `VERDICTS.tsv`, and Knossos's in `knossos/data`.
#[test]
#[ignore = "needs the public histories in REBOUND_HISTORIES: run .ci/gates/core histories"]
fn published_verdicts_are_reproduced() {
    let folder = std::env::var_os("REBOUND_HISTORIES").expect("REBOUND_HISTORIES names a folder");
    let folder = PathBuf::from(folder);
    let verdicts = folder.join("porcupine/VERDICTS.tsv");
    let verdicts = std::fs::read_to_string(verdicts).expect("published verdicts");
    let published = verdicts.lines().skip(1).map(|line| {
        let mut cells = line.split('\t');
        let file = cells.next().expect("a file");
        let fine = cells.next() == Some("linearizable");
        (folder.join("porcupine/test_data").join(file), fine)
    });
    assert_published(&published.collect::<Vec<_>>(), &[]);
    for (object, initial) in [
        ("cas-register", &["--initial", "0"][..]),
        ("multi-register", &["--initial", "0"]),
        ("mutex", &[]),
    ] {
        let mut published = Vec::new();
        for (name, fine) in [("good", true), ("bad", false)] {
            let folder = folder.join("knossos/data").join(object).join(name);
            let entries = std::fs::read_dir(folder).into_iter().flatten();
            published.extend(entries.map(|entry| (entry.expect("an entry").path(), fine)));
        }
        assert_published(&published, initial);
    }
}

/// Asserts that each file gets its published verdict.
fn assert_published(published: &[(PathBuf, bool)], more: &[&str]) {
    assert!(!published.is_empty());
    let files = published
        .iter()
        .map(|(path, _)| path.to_str().expect("UTF-8"));
    let arguments: Vec<&str> = ["check-history"].into_iter().chain(files).collect();
    let (_, report) = Lab::new().json(&[&arguments[..], more].concat());
    let judged = report["histories"].as_array().expect("a list");
    assert_eq!(judged.len(), published.len());
    for (judged, (path, fine)) in judged.iter().zip(published) {
        let expected = if *fine && judged["operations"]["ok"] == 0 {
            "undecided"
        } else if *fine {
            "linearizable"
        } else {
            "not-linearizable"
        };
        assert_eq!(
            judged["verdict"],
            Value::from(expected),
            "{}",
            path.display()
        );
    }
}
