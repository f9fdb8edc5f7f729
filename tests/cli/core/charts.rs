//! The chart of a run, as text, as an image and on its page.

use serde_json::json;

use crate::support::program::Lab;

#[test]
fn the_picture_in_the_readme_is_current() {
    let drawn = Lab::empty().shell("rebound replay handover-slow --chart --format svg");
    let kept = include_str!("../../../reports/gallery/run-chart.svg");
    assert!(drawn.stdout == kept, "run `reports/regenerate gallery`");
}

#[test]
fn a_random_fault_is_drawn_when_it_happened_and_nothing_unobserved_is() {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "<b>&", "version": "9.1", "nodes": [{"name": "a"}],
        "faults": {"may": [{"do": {"pause": {"node": "a"}}, "lasts": ["1s", "2s"], "chance": "100%", "between": ["1s", "2s"]}]},
    });
    lab.write("s.json", &scenario.to_string());
    let text = lab
        .shell("rebound run s.json --seed 5 --record choices.json")
        .stdout;
    assert!(
        text.contains("primary━") && !text.contains("served/s"),
        "{text}"
    );
    for run in ["--seed 2", "--schedule choices.json"] {
        let image = lab.shell(&format!("rebound replay s.json {run} --chart --format svg"));
        let image = roxmltree::Document::parse(&image.stdout).unwrap();
        let extent = |class| {
            let band = image
                .descendants()
                .find(|node| node.attribute("class") == Some(class));
            ["x", "width"].map(|name| band.unwrap().attribute(name))
        };
        assert_eq!(extent("period is-fault"), extent("state is-paused"));
    }
}

#[test]
fn a_flagged_run_shows_the_nodes_that_changed_and_the_command_that_keeps_it() {
    let text = Lab::empty()
        .shell("rebound run cluster-primary-crash --seed 3 --verbose")
        .stdout;
    for part in [
        "down×",
        "other nodes",
        "\nrebound check cluster-primary-crash --keep --seed 3 --version ",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(text.matches("To see the events:").count(), 1, "{text}");
}
