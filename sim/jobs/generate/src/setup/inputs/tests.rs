//! Tests of the drawn inputs, with the catalog of an invented build.

use rebound_sim::real::catalog::DocumentedArgument;

use super::*;
use crate::setup::{GeneratedSetup, generate};
use crate::tests::plan_of;

fn catalog() -> BuildCatalog {
    let mut catalog = BuildCatalog::default();
    for (name, is_mutable) in [
        ("frob-size", true),
        ("boot-size", false),
        ("repl-timeout", true),
    ] {
        let setting = ProbedSetting {
            default: "5".to_owned(),
            values: vec!["7".to_owned()],
            is_mutable,
        };
        catalog.settings.insert(name.to_owned(), setting);
    }
    let key = DocumentedArgument {
        name: "key".to_owned(),
        kind: "key".to_owned(),
        ..DocumentedArgument::default()
    };
    for (name, flags) in [
        ("HFROB", "write"),
        ("HALONE", "noscript no_multi"),
        ("DEBUG", "admin"),
        ("SHUTDOWN", "admin"),
    ] {
        let command = DocumentedCommand {
            group: "hash".to_owned(),
            flags: flags.split(' ').map(str::to_owned).collect(),
            arguments: vec![key.clone()],
        };
        catalog.node_commands.insert(name.to_owned(), command);
    }
    catalog
}

fn setups(audited: &BuildCatalog, baseline: &BuildCatalog) -> Vec<GeneratedSetup> {
    let inputs = BuildInputs::new(audited, baseline);
    (0..300)
        .map(|number| generate(number, (9, 1), &inputs))
        .collect()
}

fn count(setups: &[GeneratedSetup], text: &str) -> usize {
    setups
        .iter()
        .filter(|setup| setup.scenario.to_string().contains(text))
        .count()
}

#[test]
#[ignore = "large: draws 300 setups, to meet every context"]
fn unknown_inputs_are_drawn_in_the_contexts_that_the_build_allows() {
    let setups = setups(&catalog(), &catalog());
    for setup in &setups {
        plan_of(&setup.scenario);
    }
    for (text, occurs) in [
        (r#""frob-size":"7""#, true),
        (r#""boot-size":"7""#, true),
        (r#""SET","frob-size""#, true),
        (r#""SET","boot-size""#, false),
        (r#""MULTI","HFROB {f}hash""#, true),
        (r#""1","{f}hash","HFROB""#, true),
        ("HALONE {c}hash", true),
        (r#""MULTI","HALONE"#, false),
        (r#""HALONE","{"#, false),
        (r#""DEBUG"#, false),
    ] {
        assert_eq!(count(&setups, text) > 0, occurs, "{text}");
    }
}

#[test]
fn an_input_that_the_baseline_lacks_marks_its_setup_and_stays_out_of_the_configuration_file() {
    let mut baseline = catalog();
    baseline.settings.clear();
    baseline.node_commands.remove("HFROB");
    let (marked, others): (Vec<_>, Vec<_>) = setups(&catalog(), &baseline)
        .into_iter()
        .partition(|setup| setup.builds_may_differ);
    for name in ["frob-size", "HFROB"] {
        assert!(count(&marked, name) > 20, "{name}");
        assert_eq!(count(&others, name), 0, "{name}");
    }
    assert_eq!(count(&marked, r#"-size":"7""#), 0);
}

#[test]
fn some_commands_are_cut_short_and_some_use_an_open_slot() {
    let inputs = BuildInputs::new(&catalog(), &catalog());
    let setups = Vec::from_iter((0..45).map(|number| generate(number, (9, 1), &inputs)));

    assert!(count(&setups, r#""HFROB","HFROB""#) > 0);
    let open = count(&setups, r#"3168 MIGRATING <id:b>","H"#);
    assert!(open > 0);
    assert_eq!(count(&setups, "3168 STABLE"), open);
}

#[test]
fn a_build_with_many_reads_has_valid_setups() {
    let mut catalog = catalog();
    let read = DocumentedCommand {
        flags: ["readonly".to_owned()].into(),
        ..catalog.node_commands["HFROB"].clone()
    };
    catalog
        .node_commands
        .extend((0..150).map(|number| (format!("HREAD{number}"), read.clone())));
    let inputs = BuildInputs::new(&catalog, &catalog);
    let setups = Vec::from_iter((0..6).map(|number| generate(number, (9, 1), &inputs)));
    assert!(count(&setups, "HREAD149") > 0);
    for setup in setups {
        plan_of(&setup.scenario);
    }
}
