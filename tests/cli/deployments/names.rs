//! The formats of the scenarios that `init` writes.

use rebound_sim::scenario::load;

use crate::sampling::each_in_ci;
use crate::support::program::Lab;

#[test]
fn the_starter_is_the_same_sentinel_drill_in_every_format() {
    let lab = Lab::empty();
    for file in ["s.json", "s.yaml"] {
        assert_eq!(lab.run(&["init", "-o", file, "--no-variations"]).code, 0);
    }

    let written = |file| load(&lab.path(file)).unwrap().written;
    assert_eq!(written("s.yaml"), written("s.json"));
    assert!(lab.read("s.yaml").contains("\nsentinel: "));

    let edited = lab.read("s.yaml").replace("50", "5");
    lab.write("s.yaml", &edited);
    assert_eq!(lab.run(&["init", "-o", "s.yaml"]).code, 2);
    assert_eq!(lab.read("s.yaml"), edited);
    assert_eq!(
        lab.run(&["init", "-o", "s.yaml", "--force", "--no-variations"])
            .code,
        0
    );
}

#[test]
fn the_extension_selects_the_format_of_a_scenario() {
    let cases = [
        "init --mode cluster --no-variations --force",
        "scenarios handover-lossy",
        "shrink blocked-clients",
    ];
    for command in each_in_ci(3, cases) {
        let lab = Lab::empty();
        // A command may replace its own earlier output in either format.
        for file in ["s.json", "s.yml", "s.yml"] {
            let ended = lab.shell(&format!("rebound {command} -o {file}"));
            assert_eq!(ended.code, 0, "{command}: {}", ended.stderr);
        }

        let written = |file| load(&lab.path(file)).unwrap().written;
        assert!(lab.read("s.json").starts_with('{'), "{command}");
        assert!(lab.read("s.yml").contains("\nversion: "), "{command}");
        assert_eq!(written("s.yml"), written("s.json"), "{command}");
    }
}
