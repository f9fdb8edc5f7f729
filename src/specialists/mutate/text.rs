//! The text output of `rebound mutate`.

use rebound_cli::output::{Output, Style};
use rebound_cli::render::text::format::{count, labelled, wrap};
use rebound_mutate::{MutantOutcome, MutantResult, MutateReport, ScenarioMutationResults};
use rebound_sim::valkey::InjectedDefect;

/// Returns the details for a single scenario, or a summary by defect for several.
pub fn text(out: &Output, report: &MutateReport) -> String {
    let (passing, others): (Vec<_>, Vec<_>) = report
        .scenarios
        .iter()
        .partition(|scenario| scenario.unexpected.is_none());
    let mut text: String = others
        .iter()
        .map(|scenario| describe_unmutated_failure(out, scenario, &report.seeds))
        .collect();
    match (&passing[..], report.scenarios.len()) {
        ([], _) => {}
        ([only], 1) => text.push_str(&single_scenario(out, only, &report.seeds)),
        (all, _) => text.push_str(&many_scenarios(out, all, report)),
    }
    if report.stopped {
        text.push_str(
            "\nThe mutation test was stopped. It has only the defects that were tried.\n",
        );
    }
    text
}

/// Reports a scenario that fails without any defect, which makes its mutants meaningless.
fn describe_unmutated_failure(
    out: &Output,
    scenario: &ScenarioMutationResults,
    seeds: &str,
) -> String {
    let words = |words: &Option<String>| words.as_deref().unwrap_or_default().to_owned();
    format!(
        "{} under {}, seeds {seeds}: {}\n{}{}",
        scenario.scenario,
        scenario.version,
        out.paint(Style::Bad, "fails its expectations without any defect"),
        wrap(&format!("expected {}", words(&scenario.expected)), "  "),
        wrap(&format!("found {}", words(&scenario.unexpected)), "  ")
    )
}

/// Lists the defects by what the scenario made of them.
fn single_scenario(out: &Output, scenario: &ScenarioMutationResults, seeds: &str) -> String {
    // A mutant is the model with one injected defect. It survives (`Unseen`) if its traces differ
    // and nothing notices, and is not reached if its traces are unchanged.
    let number = |outcome| scenario.with(outcome).count();
    let mut text = format!(
        "{} under {}, seeds {seeds}: {} detected, {} survived, {} not reached\n",
        scenario.scenario,
        scenario.version,
        number(MutantOutcome::Noticed),
        number(MutantOutcome::Unseen),
        number(MutantOutcome::NotReached)
    );
    if out.quiet() {
        return text;
    }

    if scenario.expected.is_none() {
        let how = "The scenario has no expectations, so any finding that only the mutant has counts as \
             a detection.";
        text.push_str(&wrap(how, "  "));
    }

    let describe_detection = |tried: &MutantResult| {
        let by = tried.by.as_deref().unwrap_or_default();
        let seed = tried.seed.as_deref().unwrap_or_default();
        render_entry(&tried.defect, &format!("{by}, seed {seed}"))
    };
    let detected: String = scenario
        .with(MutantOutcome::Noticed)
        .map(describe_detection)
        .collect();
    text.push_str(&render_section(out, "Detected by", &detected));

    let names = |outcome| -> Vec<&str> {
        let with = scenario.with(outcome);
        with.map(|tried| tried.defect.as_str()).collect()
    };
    text.push_str(&list_undetected(
        out,
        &names(MutantOutcome::Unseen),
        &names(MutantOutcome::NotReached),
    ));
    let not_applicable = list(&names(MutantOutcome::NotBroken));
    text + &render_section(
        out,
        "Not applicable: this version already behaves that way",
        &not_applicable,
    )
}

/// Lists the undetected defects, with a description of those that changed a run.
fn list_undetected(out: &Output, survived: &[&str], not_reached: &[&str]) -> String {
    let what = |name: &&str| {
        render_entry(
            name,
            InjectedDefect::named(name).map_or("", InjectedDefect::description),
        )
    };
    let survived: String = survived.iter().map(what).collect();
    render_section(
        out,
        "Survived: the runs differ, but every expectation holds",
        &survived,
    ) + &render_section(
        out,
        "Not reached: no run exercises the rule",
        &list(not_reached),
    )
}

/// Lists each defect under the best outcome that any scenario has for it.
fn many_scenarios(
    out: &Output,
    scenarios: &[&ScenarioMutationResults],
    report: &MutateReport,
) -> String {
    let seeds = &report.seeds;
    let mut detected = String::new();
    let mut survived = Vec::new();
    let mut not_reached = Vec::new();
    let mut tried = 0;
    let mut detected_count = 0;
    for defect in InjectedDefect::ALL.map(InjectedDefect::name) {
        let with = |outcome: MutantOutcome| {
            let has = move |scenario: &&&ScenarioMutationResults| {
                scenario.with(outcome).any(|tried| tried.defect == defect)
            };
            scenarios.iter().filter(has)
        };

        let by = with(MutantOutcome::Noticed).count() as u64;
        if let Some(first) = with(MutantOutcome::Noticed).next() {
            detected_count += 1;
            detected += &render_entry(defect, &format!("{by}, {}", first.scenario));
        } else if with(MutantOutcome::Unseen).next().is_some() {
            survived.push(defect);
        } else if with(MutantOutcome::NotReached).next().is_some() {
            not_reached.push(defect);
        } else {
            // The defect applies to no scenario, so it does not count as tried.
            continue;
        }
        tried += 1;
    }

    let mut text = format!(
        "{}, seeds {seeds}: {detected_count} of {} detected\n",
        count(scenarios.len() as u64, "scenario"),
        count(tried, "defect")
    );

    let insensitive = scenarios.iter().filter(|scenario| !scenario.can_fail());
    let insensitive: Vec<&str> = insensitive
        .map(|scenario| scenario.scenario.as_str())
        .collect();
    if !out.quiet() {
        let heading = "Detected: the number of scenarios, and the first one";
        text.push_str(&render_section(out, heading, &detected));
        text.push_str(&list_undetected(out, &survived, &not_reached));
    }
    if report.stopped {
        return text;
    }
    text + &render_section(out, "These scenarios detect nothing", &list(&insensitive))
}

/// Returns `lines` under a heading, or an empty string if there are none.
fn render_section(out: &Output, heading: &str, lines: &str) -> String {
    if lines.is_empty() {
        String::new()
    } else {
        format!("\n{}\n{lines}", out.paint(Style::Bold, heading))
    }
}

/// Returns a defect's name with a description beside it.
fn render_entry(defect: &str, words: &str) -> String {
    labelled(&format!("  {defect}"), 31, words)
}

fn list(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        names => wrap(&names.join(", "), "  "),
    }
}
