//! The report of `rebound init`: the treatment of each setting, and the assumptions.

use itertools::{Itertools, chain};
use rebound_import::report::{InitInputFileEntry, SettingImportReport, SettingTreatment};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::{escape, shell_path};
use rebound_trial::catalogue::{FailoverKind, TrialCommand::Init};
use rebound_trial::judge::TrialResult;
use rebound_trial::limits::HarmLimits;
use rebound_trial::observation::is_probe;
use rebound_trial::platform::PlatformReport;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use strum::VariantArray;

use super::advice::{DrillAdvice, change_rows, changes_for, recipe_excerpts};
use super::outcome::{COLUMNS, DrillOutcome, exit_code};
use super::sensitivity::VariedAssumption;
use super::{guess, rows};
use crate::commands::replay_files;
use crate::exit::Exit;
use crate::output::Output;
use crate::render::ci::{self, CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use crate::render::html::{self, markup};
use crate::render::report::{self, assets};
use crate::render::text::format::{count, in_verdict_colour, labelled, wrap};
use crate::render::text::recipe;
use crate::render::text::row::SharedExplanation;
use crate::render::text::trial::{self, TrialTable};

const TITLE: &str = "Failover drills";
const ONLY_FLAGGED: &str = "The exit code is 1, because a drill has findings. With --max-outage or \
    --max-lost-writes, only a limit that is exceeded gives that code.";
/// The column at which lists of settings start.
const COLUMN: usize = 19;
/// The number of names that are shown of a list that needs no attention, without `--verbose`.
const SHORT_LIST: usize = 8;

/// A scenario and its origin: `rebound init --format json`.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InitReport {
    /// Always `rebound.init/1`.
    pub(super) schema: &'static str,
    /// The file that was written, if any.
    pub(super) file: Option<String>,
    /// The inputs, in the order of the command line, and then the files that they mount.
    pub(super) inputs: Vec<InitInputFileEntry>,
    /// The reasons why a failover will go wrong or the drill may mislead, each with its fix.
    #[serde(default)]
    pub(super) warnings: Vec<String>,
    /// The facts that no input gave, as sentences.
    pub(super) assumptions: Vec<String>,
    /// The scenario. With `--drill all`, that of `primary-crash`.
    pub(super) scenario: Value,
    /// The managed service that the drills imitate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) platform: Option<PlatformReport>,
    /// The results of `--drill all`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) drills: Vec<DrillOutcome>,
    /// The drills that fit the deployment, but that `--drill all` or `--drill extended` did not run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) left_out: Vec<FailoverKind>,
    /// The assumptions that were varied between plausible extremes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) varied: Vec<VariedAssumption>,
    /// Each loss and each outage of a drill that is not ok, the most serious first, each with its best remedy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) advice: Vec<DrillAdvice>,
    /// The warnings that precede the table.
    #[serde(skip)]
    pub(super) leading: Vec<String>,
    /// The reason why the model cannot judge the scenario.
    #[serde(skip)]
    pub(super) needs_real_servers: Option<String>,
    #[serde(skip)]
    pub(super) limits: HarmLimits,
    /// The instructions for running the exported scripts.
    #[serde(skip)]
    pub(super) script_instructions: Option<String>,
}

impl InitReport {
    /// The value of the `schema` field.
    pub(super) const SCHEMA: &str = "rebound.init/1";

    /// Returns the verdict and the table, if any drill was run. Neither variations nor advice change
    /// them, so they can be printed first.
    pub(super) fn opening(&self, out: &Output) -> String {
        if self.drills.is_empty() {
            return String::new();
        }

        let mut table = self.table(out.verbose());
        if self.is_brief(out) {
            for (row, drill) in table.rows.iter_mut().zip(&self.drills) {
                row.result.clone_from(&drill.short_summary);
            }
        }

        let verdict = in_verdict_colour(out, self.tone(), &self.headline());
        let lead = self
            .lead()
            .iter()
            .map(|line| wrap(&escape(line), ""))
            .join("");
        let legend = self
            .legend()
            .iter()
            .map(|line| wrap(&escape(line), "  "))
            .join("");
        format!("{verdict}\n{lead}\n{}{legend}", table.text(out))
    }

    /// Returns the doubts that concern the whole table, and its worst harm.
    fn lead(&self) -> Vec<String> {
        let library = guess::describe(&self.scenario, &self.drills);
        chain!(self.leading.clone(), library, self.worst_harm()).collect()
    }

    /// Returns the text after the [opening](Self::opening). With `--quiet`, it has only the warnings,
    /// the advice and the settings that are left out.
    pub(super) fn text(&self, out: &Output) -> String {
        let mut text = self.results(out);
        for warning in &self.warnings {
            text += &labelled("warning:", 9, &escape(warning));
        }
        if !out.quiet() {
            text += &wrap(&self.summary(), "");
        }

        let is_brief = out.quiet() || self.is_brief(out);
        for input in &self.inputs {
            text += &describe_input(input, is_brief, out);
        }
        if !is_brief && !self.assumptions.is_empty() {
            text += &format!(
                "\nAssumed:\n{}",
                bullets(&self.open_assumptions(out.verbose()))
            );
        } else if is_brief && !out.quiet() {
            let assumptions = count(self.assumptions.len() as u64, "assumption");
            text += &format!(
                "--verbose adds further findings, the settings that were read, and {assumptions}.\n"
            );
        }

        if self.drills.is_empty() {
            text += &bullets(&self.caveats());
        }
        if !out.quiet() {
            text += &self.next_steps();
        }
        if self.drills.is_empty() {
            return text;
        }

        // Repeat the headline if it has scrolled off the screen.
        if self.opening(out).lines().count() + text.lines().count() > trial::SCREEN_LINES {
            text += &format!(
                "\n{}\n",
                in_verdict_colour(out, self.tone(), &self.headline())
            );
        }
        text
    }

    /// Returns whether it leaves out details, so that the table of all drills fits one screen.
    fn is_brief(&self, out: &Output) -> bool {
        self.drills.len() > 1 && !out.verbose()
    }

    fn next_steps(&self) -> String {
        let mut text = String::new();
        if self.scenario["known_problems"].is_array() && self.drills.is_empty() {
            text +=
                "\nEvery run is inconclusive until the scenario's \"known_problems\" are fixed.\n";
        }
        if let Some(reason) = &self.needs_real_servers {
            text += &format!(
                "\n{}",
                wrap(
                    &format!("Only real servers can run this drill, because {reason}."),
                    ""
                )
            );
        }
        if let Some(instructions) = &self.script_instructions {
            text += instructions;
        } else if let Some(file) = &self.file {
            let server = self
                .needs_real_servers
                .as_ref()
                .map_or("", |_| " --server valkey-server");
            let file = format!("{}{server}", shell_path(file));
            text += &format!("\nNext:\n  rebound run {file}\n  rebound compare {file} --suggest\n");
        }
        text
    }

    fn headline(&self) -> String {
        let results = self.drills.iter().filter_map(|drill| drill.result);
        let findings = String::from_iter(self.is_only_flagged().then_some(", with findings"));
        format!("{}{findings}", trial::headline(results, "drill"))
    }

    /// Returns whether the exit code is 1 although no drill has failed.
    fn is_only_flagged(&self) -> bool {
        exit_code(&self.drills, self.limits) == Exit::Flagged
            && self
                .drills
                .iter()
                .all(|drill| drill.result != Some(TrialResult::Failed))
    }

    /// Describes the rows whose names could stand for other faults.
    fn legend(&self) -> Vec<String> {
        self.drills
            .iter()
            .filter(|row| row.failover.is_ambiguous())
            .filter_map(|row| Some(format!("{}: {}", row.drill, row.description.as_ref()?)))
            .collect()
    }

    /// Saves the scenarios that the rows' replay commands name.
    pub(super) fn save_scenarios(&self) {
        let evidence = self
            .drills
            .iter()
            .flat_map(|drill| rows::explained_runs(drill, &self.advice));
        let runs = evidence.filter_map(|evidence| evidence.run.as_ref());
        replay_files::save_or_warn(runs.map(|run| (run.plan.path.as_str(), &*run.plan.written)));
    }

    /// Fills `ci_report` with the table, its explanations and one case for each drill.
    pub(super) fn add_cases(&self, ci_report: &mut CiReport) {
        let table = self.table(false);
        let notes = chain!(
            self.lead(),
            self.conclusion(),
            self.caveats(),
            self.legend()
        );
        ci_report.heading = self.headline();
        ci_report.table = table.cells();
        ci_report.recipes = recipe_excerpts(&self.advice).cloned().collect();
        ci_report.explanations = [
            ci::trial::explanations(&change_rows(&self.advice)),
            ci::trial::recipes(recipe_excerpts(&self.advice)),
            ci::trial::explanations(&table.rows),
            ci::trial::list("Warnings", self.warnings.clone()),
            ci::trial::list("Notes", notes),
        ]
        .concat();

        for (drill, row) in self.drills.iter().zip(&table.rows) {
            let subject = CiAssertionKind::Survives(drill.failover.drill_name());
            let case = CiCase {
                status: drill
                    .result
                    .map_or(CiCaseStatus::NotJudged, |result| result.verdict().into()),
                ..CiCase::broken(subject, ci_report.default_location.clone(), String::new())
            };
            let mut case = case.with_row(row);
            case.details.extend(changes_for(&drill.drill, &self.advice));
            if let Some(platform) = &self.platform {
                case.details.push(("note", platform.sentences().join(" ")));
            }
            ci_report.cases.push(case);
        }

        // CI must show a failed case whenever the exit code is 1.
        if self.is_only_flagged() {
            let place = ci_report.default_location.clone();
            let why = ONLY_FLAGGED.to_owned();
            ci_report.cases.push(CiCase {
                status: CiCaseStatus::Failed,
                ..CiCase::broken(CiAssertionKind::Verdict, place, why)
            });
        }

        let report = self.clone();
        ci_report.page = Some(Box::new(move || report.page()));
    }

    /// Returns the assumptions, with one line for all that change no answer.
    fn open_assumptions(&self, is_verbose: bool) -> Vec<String> {
        let harmless = self
            .varied
            .iter()
            .filter(|varied| varied.changes.is_empty())
            .collect_vec();

        // An assumption stays open unless it was varied in every drill without changing an answer.
        let is_settled = |text: &String| {
            harmless
                .iter()
                .any(|varied| varied.untried_drills.is_empty() && varied.assumptions.contains(text))
        };
        let mut lines: Vec<String> = self
            .assumptions
            .iter()
            .filter(|text| is_verbose || !is_settled(text))
            .cloned()
            .collect();

        let subjects = harmless.iter().map(|varied| &varied.subject).join(", ");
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
    fn caveats(&self) -> Vec<String> {
        let reasons = self
            .by_drills(|drill| drill.reason.as_slice())
            .chain(self.by_drills(|drill| &drill.notes))
            .map(|(names, reason)| format!("{names}: {reason}"));
        reasons
            .chain(self.varied.iter().filter_map(VariedAssumption::describe))
            .chain(trial::left_out_note(&self.left_out, Init))
            .collect()
    }

    /// Returns each of the drills' `texts` once, after the names of the drills that have it.
    fn by_drills(
        &self,
        texts: fn(&DrillOutcome) -> &[String],
    ) -> impl Iterator<Item = (String, &String)> {
        self.drills
            .iter()
            .flat_map(texts)
            .unique()
            .map(move |text| {
                (
                    self.drills
                        .iter()
                        .filter(|drill| texts(drill).contains(text))
                        .map(|drill| &drill.drill)
                        .join(", "),
                    text,
                )
            })
    }

    fn conclusion(&self) -> Vec<String> {
        let open = self.drills.iter().filter(|drill| drill.is_open()).count() as u64;
        let doubt = (open > 0).then(|| {
            format!(
                "There is no firm answer for {}, for the reasons that are listed.",
                count(open, "drill")
            )
        });
        let exceeded = self
            .by_drills(|drill| {
                drill
                    .figures
                    .as_ref()
                    .map_or(&[], |figures| &figures.exceeds)
            })
            .map(|(names, limit)| format!("{limit} is exceeded by {names}."));
        let exit = self.is_only_flagged().then_some(ONLY_FLAGGED);
        doubt
            .into_iter()
            .chain(exceeded)
            .chain(DrillAdvice::request_inputs(&self.advice))
            .chain(exit.map(str::to_owned))
            .collect()
    }

    fn table(&self, verbose: bool) -> TrialTable {
        let rows = self
            .drills
            .iter()
            .map(|drill| rows::row(drill, &self.advice, verbose));
        TrialTable {
            columns: &COLUMNS,
            main_figures: &[0, 1, 2],
            counts: &[],
            bar: 0,
            rows: rows.collect(),
        }
    }

    fn tone(&self) -> Verdict {
        if self.is_only_flagged() {
            return Verdict::Inconclusive;
        }

        self.table(false).tone().unwrap_or(Verdict::Inconclusive)
    }

    fn worst_harm(&self) -> Option<String> {
        if self.drills.len() <= 1 {
            return None;
        }

        let rows = self
            .drills
            .iter()
            .filter_map(|row| Some((row.drill.clone(), row.figures.as_ref()?.harm.measured)));
        let fitting = self.drills.iter().filter(|row| row.result.is_some());
        trial::worst_harm(&rows.collect_vec(), fitting.count())
    }

    /// Returns the explanations of the table and the caveats, if any drill was run.
    fn results(&self, out: &Output) -> String {
        if self.drills.is_empty() {
            return String::new();
        }

        let mut table = self.table(out.verbose());
        let conclusion = self
            .conclusion()
            .into_iter()
            .map(|sentence| labelled("*", 2, &sentence));
        let mut remarks = conclusion.collect::<String>() + &bullets(&self.caveats());
        if !remarks.is_empty() {
            remarks.push('\n');
        }

        if out.quiet() {
            table
                .rows
                .retain(|row| self.advice.iter().any(|advice| advice.drill == row.name));
        }
        let explanations = SharedExplanation::text_of(&table.rows, out);
        let changes = SharedExplanation::text_of(&change_rows(&self.advice), out)
            + &recipe::text(out, recipe_excerpts(&self.advice));
        format!("{changes}{explanations}\n{remarks}")
    }

    fn page(&self) -> String {
        use report::trial::{chart, folded, paragraphs, section, table, verdict};
        let details = self.drills.iter().map(|drill| {
            let run = drill
                .evidence
                .first()
                .and_then(|evidence| evidence.run.as_ref());
            markup!("{}{}", paragraphs(&drill.description), chart(run))
        });
        let parts = [
            html::heading(TITLE, &markup!("{}", self.summary())),
            verdict(Some(self.tone()), &self.headline()),
            paragraphs(self.lead()),
            table(&self.table(false), details),
            report::trial::explanations(&change_rows(&self.advice)),
            report::trial::recipes(recipe_excerpts(&self.advice)),
            section("Conclusion", &self.conclusion()),
            section("Warnings", &self.warnings),
            section("Caveats", &self.caveats()),
            folded("Assumed", &self.open_assumptions(true)),
        ];
        assets::page(TITLE, parts, None)
    }

    /// Returns the line that names the scenario, its servers and its clients.
    fn summary(&self) -> String {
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
                    text(group["policy"].get("preset").unwrap_or(&group["policy"]))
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
            text(&scenario["behaviour"]),
            description,
        )
    }
}

fn bullets(items: &[String]) -> String {
    items
        .iter()
        .map(|item| labelled("  -", 4, &escape(item)))
        .collect()
}

fn describe_input(input: &InitInputFileEntry, is_brief: bool, out: &Output) -> String {
    let needs_attention = |treatment: &SettingTreatment| {
        matches!(
            treatment,
            SettingTreatment::Unsupported | SettingTreatment::Unknown
        )
    };
    let rows: String = SettingTreatment::VARIANTS
        .iter()
        .filter(|treatment| !is_brief || needs_attention(treatment))
        .map(|treatment| render_rows(input, *treatment, out))
        .collect();
    if rows.is_empty() && is_brief {
        return rows;
    }
    format!("\n{} ({})\n{rows}", escape(&input.file), input.format)
}

/// Lists the input's settings with this treatment. Each unsupported one has a row with its reason.
fn render_rows(input: &InitInputFileEntry, treatment: SettingTreatment, out: &Output) -> String {
    use SettingTreatment::{Default, Irrelevant, Unsupported};
    let settings = input
        .settings
        .iter()
        .filter(|setting| setting.treatment == treatment);
    let settings = settings.unique_by(|setting| &setting.name);
    let row = |text: &str| labelled(&format!("  {}", treatment.label()), COLUMN, text);

    if treatment == Unsupported {
        let reason = |setting: &SettingImportReport| {
            row(&format!(
                "{} {}",
                setting.name,
                setting.reason.unwrap_or("")
            ))
        };
        return settings.map(reason).collect();
    }

    let names: Vec<&str> = settings.map(|setting| &*setting.name).collect();
    let is_short = matches!(treatment, Default | Irrelevant) && !out.verbose();
    match names.split_at_checked(SHORT_LIST) {
        Some((shown, rest)) if is_short && rest.len() > 1 => row(&format!(
            "{} and {} more (--verbose)",
            shown.join(", "),
            rest.len()
        )),
        Some(_) | None if names.is_empty() => String::new(),
        Some(_) | None => row(&names.join(", ")),
    }
}
