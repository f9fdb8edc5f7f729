//! A reader of a page can tell where each figure is from, and can go on from it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::law::ResultFormats;
use crate::support::program::Lab;

/// Returns the sequence diagrams that a run's page shows without a click.
fn diagrams(run: &str) -> (ResultFormats, String) {
    let lab = Lab::empty();
    let formats = ResultFormats::of(&lab, run);
    let page = lab.read("p.html");
    let (_, figure) = page.split_once("<figure class=\"story\">").unwrap();
    let end = ["<details>", "</figure>"].map(|tag| figure.find(tag).unwrap_or(usize::MAX));
    let images = figure[..end[0].min(end[1])].split(";base64,").skip(1);
    let svgs = images.map(|image| STANDARD.decode(image.split('"').next().unwrap()).unwrap());
    (
        formats,
        String::from_utf8(svgs.flatten().collect()).unwrap(),
    )
}

#[test]
fn a_picture_of_a_failover_reaches_the_promotion_and_counts_repeated_messages() {
    for (scenario, election) in [
        ("cluster-primary-crash", "election won"),
        ("sentinel-classic-crash", "+promoted-slave"),
    ] {
        let (_, shown) = diagrams(&format!("run {scenario}"));
        assert!(shown.contains(election), "{scenario}");
        assert!(shown.contains(" more times"), "{scenario}");
    }
}

#[test]
fn the_diagram_opens_at_the_command_that_the_text_explains() {
    let (formats, shown) = diagrams("run sentinel-classic-crash");
    let mut findings = formats.json["findings"].as_array().unwrap().iter();
    let command = findings
        .find_map(|finding| finding["command"].as_str())
        .unwrap();
    let number = &command[command.rfind(" #").unwrap()..];
    assert!(shown.contains(number), "{command}");
}

#[test]
fn a_sweep_names_the_seeds_of_its_fix_and_has_a_command_beside_its_seeds() {
    let command = "sweep clean-failover --version 8.0.0-rc1 --seeds 24..27";
    let formats = ResultFormats::without_json(&Lab::empty(), command);
    for text in [formats.page, formats.summary.unwrap()] {
        let (_, after) = text.split_once("Bounces in ").unwrap();
        let (seeds, _) = after.split_once(" before").unwrap();
        assert!(seeds.contains("seeds (") && seeds.contains(".."), "{seeds}");
        let text = text.replace("  ", " ");
        let (_, below) = text.split_once("seeds 25").unwrap();
        assert!(
            below.contains("rebound run clean-failover --seed 25"),
            "{below}"
        );
    }
}

#[test]
fn a_risk_leads_to_its_change_whose_steps_and_stop_rules_are_lists() {
    let lab = Lab::empty();
    lab.shell("rebound drill --client lettuce --clients 1 --drill crash --seeds 1 --no-variations --html p.html");
    let page = lab.read("p.html");

    let (before, _) = page.split_once("\">(change 1)</a>").unwrap();
    let (_, id) = before.rsplit_once('#').unwrap();
    let (_, section) = page.split_once(&format!("<h2 id=\"{id}\">")).unwrap();
    assert!(section.contains("<ol><li>"), "{section}");
    assert!(section.contains("<li><p><strong>At a stop: "), "{section}");
}

#[test]
fn a_row_says_why_its_details_have_a_finding_that_its_result_lacks() {
    let command = "drill --drill client-partition --seeds 1 --no-variations --no-advice";
    let formats = ResultFormats::without_json(&Lab::empty(), command);
    for text in [formats.page, formats.summary.unwrap()] {
        assert!(
            text.contains("does not count their own mistakes: duplicate-write"),
            "{text}"
        );
    }
}

#[test]
fn a_long_result_continues_in_its_column() {
    let command = "rebound drill --drill all-pods-restart --seeds 1 --no-advice --max-outage 1s";
    let text = Lab::empty().shell(command).stdout;
    let mut rows = text.lines().skip_while(|line| !line.starts_with("drill  "));
    let column = rows.next().unwrap().find("result").unwrap();
    let rows: Vec<&str> = rows.take_while(|line| !line.is_empty()).collect();

    let continued: Vec<_> = rows.iter().filter(|row| row.starts_with(' ')).collect();
    assert!(!continued.is_empty(), "{text}");
    for row in continued {
        assert_eq!(row.len() - row.trim_start().len(), column, "{text}");
    }
}
