//! The report of `drill` and `init`, and the sentences that its formats share.

use std::hash::Hash;
use std::sync::Arc;

use itertools::{Itertools, chain};
use rebound_batch::Error;
use rebound_cli::arguments::baseline::BaselineArguments;
use rebound_cli::commands::replay_files;
use rebound_cli::output::Output;
use rebound_cli::render::text::format::count;
use rebound_cli::render::text::trial;
use rebound_drill::acceptance::Acceptance;
use rebound_drill::baseline::ReportedDefect;
use rebound_drill::fixes::{ChangeProcedure, DrillAdvice};
use rebound_drill::outcome::{DrillOutcome, PrintedDrillOutcome};
use rebound_drill::own_start::FileStart;
use rebound_drill::preparation::DrillPreparation;
use rebound_drill::rehearsal::Rehearsal;
use rebound_drill::risk::DrillRisk;
use rebound_drill::sensitivity::{self, VariedAssumption};
use rebound_drill::settings::RehearsalSettings;
use rebound_import::drill::ServerFacts;
use rebound_import::notes::ImportNotes;
use rebound_import::report::InitInputFileEntry;
use rebound_import::variation::Assumption;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::{Plan, escape};
use rebound_trial::catalogue::{FailoverKind, TrialCommand};
use rebound_trial::judge::TrialResult;
use rebound_trial::observation::is_probe;
use rebound_trial::platform::PlatformReport;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::facts;

pub const INTERRUPTED_SEARCH: &str =
    "The search for fixes was interrupted, so fixes may be missing.";

/// A deployment's scenario, drills and risks: the JSON output of `rebound drill` and `rebound init`.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InitReport {
    /// Always `rebound.init/1`.
    pub(super) schema: &'static str,
    /// The model version. Only `drill` writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) model: Option<&'static str>,
    /// True if another model version wrote the latest result of `--since`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_model_changed: bool,
    /// The file that was written, if any.
    pub file: Option<String>,
    /// The inputs, in the order of the command line, and then the files that they mount.
    pub(super) inputs: Vec<InitInputFileEntry>,
    /// The reasons why a failover will go wrong or the drill may mislead, each with its fix.
    #[serde(default)]
    pub(super) warnings: Vec<String>,
    /// The facts that no input gave, as sentences.
    pub(super) assumptions: Vec<String>,
    /// The facts that decide the restart of each server. Missing for a managed service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) servers: Vec<ServerFacts>,
    /// The scenario. For a whole set of drills, that of `crash`.
    pub scenario: Value,
    /// The managed service that the drills imitate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) platform: Option<PlatformReport>,
    /// The start of the files on a real server. Only `drill` writes it, and only for files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) start: Option<FileStart>,
    /// The risks that the drills show, the worst first.
    pub(super) risks: Vec<DrillRisk>,
    /// The defects that the files show without any run. Only `drill` writes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) defects: Option<Vec<ReportedDefect>>,
    /// The results of the drills.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(serialize_with = "serialize_drills")]
    #[schemars(with = "Vec<PrintedDrillOutcome<'static>>")]
    pub(super) drills: Vec<DrillOutcome>,
    /// The drills that fit the deployment, but that a table of several drills does not have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) left_out: Vec<FailoverKind>,
    /// The assumptions that were varied between plausible extremes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) varied: Vec<VariedAssumption>,
    /// The best remedy for each drill of each risk, in the order of the risks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) advice: Vec<DrillAdvice>,
    /// The changes of `advice` as one procedure, in which each process restarts at most once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) procedure: Option<ChangeProcedure>,
    /// True if a signal ended the command before its search for fixes had finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_search_interrupted: bool,
    /// The file with the steps of the changes, if one was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) changes_file: Option<String>,
    #[serde(skip)]
    pub(super) plan: Arc<Plan>,
    #[serde(skip)]
    pub(super) notes: ImportNotes,
    /// The line below the table of `servers`, with the inputs that would replace the main assumptions.
    #[serde(skip)]
    pub(super) legend: Option<String>,
    #[serde(skip)]
    pub(super) guesses_library: bool,
    #[serde(skip)]
    pub(super) settings: RehearsalSettings,
    /// The drills that `--drill` names one by one.
    #[serde(skip)]
    pub(super) named_drills: Vec<FailoverKind>,
    /// The values of `--accept`.
    #[serde(skip)]
    pub(super) accepted: Vec<Acceptance>,
    #[serde(skip)]
    pub(super) since: BaselineArguments,
    /// True if the latest result of `--since` had no harm without a fault.
    #[serde(skip)]
    pub(super) worked_without_fault: bool,
    /// The instructions for running the exported scripts.
    #[serde(skip)]
    pub(super) script_instructions: Option<String>,
}

fn serialize_drills<S: Serializer>(
    drills: &[DrillOutcome],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(drills.iter().map(PrintedDrillOutcome::from))
}

impl InitReport {
    /// Returns the report before any drill has run.
    pub fn new(rehearsal: &Rehearsal<'_>, prepared: &DrillPreparation) -> InitReport {
        let notes = &prepared.notes;
        let unknowns = notes.unknowns.iter().map(|unknown| &unknown.text);
        let problems = notes.problems.iter().map(|problem| &problem.warning);
        let warnings = chain!(&notes.leading, unknowns, problems, &notes.warnings);

        InitReport {
            schema: "rebound.init/1",
            model: None,
            has_model_changed: false,
            file: None,
            inputs: notes.inputs.clone(),
            warnings: warnings.unique().cloned().collect(),
            assumptions: notes
                .assumptions
                .iter()
                .map(|assumption| assumption.text.clone())
                .collect(),
            servers: prepared.servers.clone(),
            scenario: Value::clone(&prepared.plan.written),
            platform: PlatformReport::of(&prepared.plan),
            start: None,
            risks: Vec::new(),
            defects: None,
            drills: Vec::new(),
            left_out: prepared.left_out.clone(),
            varied: Vec::new(),
            advice: Vec::new(),
            procedure: None,
            is_search_interrupted: false,
            changes_file: None,
            plan: Arc::clone(&prepared.plan),
            notes: notes.clone(),
            legend: facts::legend(rehearsal, prepared),
            guesses_library: prepared.guesses_library,
            settings: rehearsal.settings,
            named_drills: Vec::new(),
            accepted: Vec::new(),
            since: BaselineArguments::default(),
            worked_without_fault: false,
            script_instructions: None,
        }
    }

    /// Adds the answers of the drills at the extremes of their assumptions.
    pub fn vary_assumptions(
        &mut self,
        rehearsal: &Rehearsal<'_>,
        prepared: &DrillPreparation,
        out: &mut Output,
    ) -> Result<(), Error> {
        self.varied = out.with_spinner("varying the assumptions", || {
            sensitivity::vary_all(rehearsal, &prepared.drills)
        })?;
        Ok(())
    }

    /// Returns the colour of the headline. A risk within the limits is not green.
    pub(super) fn tone(&self) -> Verdict {
        if self.verdict() == Verdict::Clean && !self.risks.is_empty() {
            return Verdict::Inconclusive;
        }
        self.verdict()
    }

    /// Returns the parts of the inputs that are neither simulated nor known to be harmless, except
    /// those with which the report opens.
    pub(super) fn unknowns(&self) -> Vec<&String> {
        let texts = self.notes.unknowns.iter().map(|unknown| &unknown.text);
        texts
            .filter(|text| !self.notes.leading.contains(text))
            .unique()
            .collect()
    }

    /// Saves the scenarios that the rows' replay commands name.
    pub(super) fn save_scenarios(&self) {
        let evidence = self
            .drills
            .iter()
            .flat_map(|drill| self.explained_runs(drill));
        let runs = evidence.filter_map(|evidence| evidence.run.as_ref());
        replay_files::save_or_warn(runs.map(|run| (run.plan.path.as_str(), &*run.plan.written)));
    }

    /// Returns the assumptions, with one line for all that change no answer.
    pub(super) fn open_assumptions(&self, is_verbose: bool) -> Vec<String> {
        let harmless = self
            .varied
            .iter()
            .filter(|varied| varied.changes.is_empty())
            .collect_vec();

        // An assumption stays open unless it was varied in every drill without changing an answer.
        let is_settled = |assumption: &Assumption| {
            harmless.iter().any(|varied| {
                varied.untried_drills.is_empty() && assumption.subject == Some(varied.subject)
            })
        };
        let mut lines: Vec<String> = self
            .notes
            .assumptions
            .iter()
            .filter(|assumption| is_verbose || !is_settled(assumption))
            .map(|assumption| assumption.text.clone())
            .collect();

        let subjects = harmless
            .iter()
            .map(|varied| varied.subject.phrase())
            .join(", ");
        let untried = harmless
            .iter()
            .flat_map(|varied| &varied.untried_drills)
            .unique()
            .join(", ");
        let exception = if untried.is_empty() {
            String::new()
        } else {
            format!(", but not all of them could be tried in {untried}")
        };
        if !subjects.is_empty() {
            lines.push(format!(
                "The results do not depend on {subjects}{exception}."
            ));
        }
        lines
    }

    /// Returns the reasons why drills have no result, and the assumptions on which results depend.
    pub(super) fn caveats(&self) -> Vec<String> {
        let reasons = self
            .by_drills(|drill| drill.reason.as_slice())
            .chain(self.by_drills(|drill| &drill.notes))
            .map(|(names, reason)| format!("{names}: {reason}"));
        let varied = self.varied.iter();
        let varied = varied.filter_map(|varied| varied.describe(!self.drills.is_empty()));
        let left_out = trial::left_out_note(&self.left_out, TrialCommand::Drill);
        chain!(reasons, varied, left_out).collect()
    }

    /// Returns each of the drills' `entries` once, after the names of the drills that have it.
    pub(super) fn by_drills<'a, T: Eq + Hash + 'a>(
        &'a self,
        entries: fn(&DrillOutcome) -> &[T],
    ) -> impl Iterator<Item = (String, &'a T)> {
        let distinct = self.drills.iter().flat_map(entries).unique();
        distinct.map(move |entry| {
            let drills = self
                .drills
                .iter()
                .filter(|drill| entries(drill).contains(entry));
            (drills.map(|drill| &drill.drill).join(", "), entry)
        })
    }

    /// Returns the sentences that explain the exit code, where the risks do not.
    pub(super) fn conclusion(&self) -> Vec<String> {
        let exceeded = self.by_drills(|drill| {
            drill
                .figures
                .as_ref()
                .map_or(&[], |figures| &figures.exceeds)
        });
        let mut sentences = exceeded
            .map(|(names, limit)| format!("{limit} is exceeded by {names}."))
            .collect_vec();

        let limits = self.settings.limits;
        if limits.is_given() && sentences.is_empty() && self.verdict() == Verdict::Clean {
            sentences.push("No limit is exceeded.".to_owned());
        }
        if limits.outage.is_some() && self.settings.excuses_imposed_outage {
            let drills = self.drills.iter().filter(|drill| {
                drill.figures.is_some() && drill.failover.properties().imposed_outage.0 > 0
            });
            let names = drills.map(|drill| &drill.drill).join(" and ");
            if !names.is_empty() {
                sentences.push(format!(
                    "In {names}, the fault's own length is added to --max-outage."
                ));
            }
        }

        let untried = self.advice.iter().filter(|own| own.awaits_firm_answer());
        let names = untried.map(|advice| &advice.drill).unique().join(", ");
        if !names.is_empty() {
            sentences.push(format!(
                "No change was tried for {names}, because that takes a firm answer."
            ));
        }

        if let Some(start) = &self.start {
            // A failure is the first risk.
            if start.evidence.is_none() {
                sentences.push(start.summary.clone());
            }
            sentences.extend(start.describe_replaced());
        }

        sentences.extend(self.failing_defects_note());
        sentences.extend(self.unaccepted_failures_note());
        sentences.extend(self.unused_accepts_note());
        sentences.extend(self.harmless_changes());

        if self.is_search_interrupted {
            sentences.push(INTERRUPTED_SEARCH.to_owned());
        }
        sentences
    }

    /// Names the values of `--accept` that had no effect.
    fn unused_accepts_note(&self) -> Option<String> {
        let has_no_effect = |value: &&Acceptance| match value {
            Acceptance::Failure(failure) => {
                let mut rows = self
                    .drills
                    .iter()
                    .filter(|row| row.failover == failure.failover);
                rows.all(|row| {
                    row.result() < Some(TrialResult::Accepted) && row.worse_case.is_none()
                })
            }
            Acceptance::Defect(kind) => self.all_defects().all(|defect| defect.kind != *kind),
        };
        let unused = self.accepted.iter().filter(has_no_effect).join(",");
        (!unused.is_empty()).then(|| format!("--accept {unused} has no effect on these results."))
    }

    /// Returns the line that names the scenario, its servers and its clients.
    pub(super) fn summary(&self) -> String {
        let scenario = &self.scenario;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let nodes = scenario["nodes"].as_array().map_or(0, Vec::len) as u64;
        let sentinels = scenario["sentinel"]["count"].as_u64();
        let sentinels = sentinels.map_or(String::new(), |number| {
            format!(", {}", count(number, "Sentinel"))
        });

        let groups = scenario["clients"]
            .as_array()
            .map_or(&[][..], Vec::as_slice);

        // Probes are not the user's clients: a drill adds them to measure outages.
        let clients = groups
            .iter()
            .filter(|group| !is_probe(&text(&group["name"])))
            .map(|group| {
                format!(
                    "{} of {}",
                    count(group["count"].as_u64().unwrap_or(1), "client"),
                    text(group["library"].get("preset").unwrap_or(&group["library"]))
                )
            })
            .join(" and ");

        let (name, description) = if self.drills.len() <= 1 {
            (text(&scenario["name"]), text(&scenario["description"]))
        } else {
            ("All drills".to_owned(), "Rows are worst cases.".to_owned())
        };
        format!(
            "{}: {} of {}{sentinels} and {clients}. {}",
            escape(self.file.as_deref().unwrap_or(&name)),
            count(nodes, "server"),
            text(&scenario["version"]),
            description,
        )
    }
}
