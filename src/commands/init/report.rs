//! The report of `rebound init`: the treatment of each setting, and the assumptions.

use itertools::Itertools;
use rebound_import::report::{InitInputFileEntry, SettingImportReport, SettingTreatment};
use rebound_sim::scenario::{escape, shell_path};
use rebound_trial::judge::TrialResult;
use rebound_trial::limits::HarmLimits;
use rebound_trial::observation::is_probe;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use strum::VariantArray;

use super::advice::DrillAdvice;
use super::outcome::{COLUMNS, DrillOutcome, exit_code};
use super::sensitivity::VariedAssumption;
use crate::exit::Exit;
use crate::output::Output;
use crate::render::ci::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
use crate::render::html::{self, Cell, Markup, Table, markup};
use crate::render::report::assets;
use crate::render::text::format::{count, labelled, wrap};
use crate::render::text::table::{AlignedTable, TextAlign};
use crate::render::text::trial;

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
    /// The results of `--drill all`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) drills: Vec<DrillOutcome>,
    /// The assumptions that were varied between plausible extremes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) varied: Vec<VariedAssumption>,
    /// Each loss and the worst outage, the most serious first, each with its best remedy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) advice: Vec<DrillAdvice>,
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

    /// Returns the report as text. With `--quiet`, it has only the warnings and the settings that
    /// are left out, or the table of drills.
    pub(super) fn text(&self, out: &Output) -> String {
        let warning = |text: &String| labelled("warning:", 9, &escape(text)) + "\n";
        let mut text = String::from_iter(self.drills.first().map(|_| self.headline() + "\n"));
        text.extend(self.warnings.iter().map(warning));
        if !out.quiet() {
            text += &(wrap(&self.summary(), "") + "\n");
        }

        text.extend(self.inputs.iter().map(|input| describe_input(input, out)));
        if out.quiet() {
            return text + &self.results();
        }
        if !self.assumptions.is_empty() {
            text += "Assumed:\n";
        }
        text += &(bullets(&self.open_assumptions(out.verbose())) + &self.results());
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
        format!("{TITLE}: {}{findings}", trial::headline(results, "drill"))
    }

    /// Returns whether the exit code is 1 although no drill has failed.
    fn is_only_flagged(&self) -> bool {
        exit_code(&self.drills, self.limits) == Exit::Flagged
            && (self.drills.iter()).all(|it| it.result != Some(TrialResult::Failed))
    }

    /// Describes the rows whose names could stand for other faults.
    fn legend(&self) -> Vec<String> {
        let rows = self.drills.iter().filter(|it| it.failover.is_ambiguous());
        Vec::from_iter(
            rows.filter_map(|it| Some(format!("{}: {}", it.drill, it.description.as_ref()?))),
        )
    }

    pub(super) fn add_cases(&self, ci_report: &mut CiReport) {
        let rows = self.drills.iter().map(DrillOutcome::cells);
        ci_report.heading = self.headline();
        ci_report.table = Vec::from_iter(
            [COLUMNS.map(str::to_owned)]
                .into_iter()
                .chain(rows)
                .map(Vec::from),
        );
        for (label, texts) in [("fault", self.legend()), ("conclusion", self.conclusion())] {
            (ci_report.figures).extend(texts.into_iter().map(|text| (label, text)));
        }
        for drill in &self.drills {
            let subject = CiAssertionKind::Survives(drill.failover.drill_name());
            ci_report.cases.push(CiCase {
                status: (drill.result).map_or(CiCaseStatus::NotJudged, |it| it.verdict().into()),
                details: Vec::from_iter(
                    drill
                        .reason
                        .iter()
                        .chain(&drill.notes)
                        .map(|it| ("why", it.clone())),
                ),
                ..CiCase::broken(
                    subject,
                    ci_report.default_location.clone(),
                    drill.summary.clone(),
                )
            });
        }
        if self.is_only_flagged() {
            let (place, why) = (ci_report.default_location.clone(), ONLY_FLAGGED.to_owned());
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
        let open = self.assumptions.iter().filter(|text| {
            is_verbose
                || !harmless.iter().any(|varied| {
                    varied.untried_drills.is_empty() && varied.assumptions.contains(*text)
                })
        });
        let subjects = harmless.iter().map(|varied| &varied.subject).join(", ");
        let untried = harmless
            .iter()
            .flat_map(|varied| &varied.untried_drills)
            .unique()
            .join(", ");
        let exception = if untried.is_empty() {
            untried
        } else {
            format!(", but not all of them could be tried in {untried}")
        };
        open.cloned()
            .chain(
                (!subjects.is_empty())
                    .then(|| format!("Other values change no answer for {subjects}{exception}.")),
            )
            .collect()
    }

    /// Returns the reasons why drills have no result, and the assumptions on which results depend.
    fn caveats(&self) -> Vec<String> {
        let reasons = self
            .by_drills(|drill| drill.reason.as_slice())
            .chain(self.by_drills(|drill| &drill.notes))
            .map(|(names, reason)| format!("{names}: {reason}"));
        reasons
            .chain(self.varied.iter().filter_map(VariedAssumption::describe))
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
            .chain(self.advice.iter().map(DrillAdvice::describe))
            .chain(exit.map(str::to_owned))
            .collect()
    }

    /// Returns the table, its caveats and the conclusion.
    fn results(&self) -> String {
        use TextAlign::{Left, Right};
        let mut table = AlignedTable::new(0, [Left, Right, Right, Right, Left]);
        table.push(COLUMNS);
        self.drills
            .iter()
            .for_each(|drill| table.push(drill.cells()));
        let legend = String::from_iter(self.legend().iter().map(|it| wrap(&escape(it), "  ")));
        let table = (!self.drills.is_empty()).then(|| table.render() + &legend);
        let paragraphs = table
            .into_iter()
            .chain([bullets(&self.caveats())])
            .chain(self.conclusion().into_iter().map(|text| wrap(&text, "")));
        paragraphs
            .filter(|text| !text.is_empty())
            .flat_map(|text| ["\n".to_owned(), text])
            .collect()
    }

    /// Returns the results as an HTML page, which begins with the conclusion.
    fn page(&self) -> String {
        let paragraphs = |texts: &[String]| {
            texts
                .iter()
                .map(|text| markup!("<p>{}</p>\n", text))
                .collect::<Markup>()
        };
        let mut table = COLUMNS
            .into_iter()
            .fold(Table::new("The harm of each drill"), Table::text)
            .wide();
        for drill in &self.drills {
            table.row(drill.cells().iter().map(|cell| Cell::text(cell)).collect());
        }
        let lists = [
            ("Warnings", &self.warnings),
            ("Caveats", &self.caveats()),
            ("Assumed", &self.open_assumptions(false)),
        ];
        let sections = lists
            .iter()
            .filter(|(_, texts)| !texts.is_empty())
            .map(|(heading, texts)| html::section(heading, &paragraphs(texts)));
        assets::page(
            TITLE,
            [
                html::heading(&self.headline(), &markup!("{}", self.summary())),
                paragraphs(&self.conclusion()),
                table.render(),
                paragraphs(&self.legend()),
                sections.collect(),
            ],
            None,
        )
    }

    fn summary(&self) -> String {
        let scenario = &self.scenario;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let nodes = scenario["nodes"].as_array().map_or(0, Vec::len) as u64;
        let sentinels = scenario["sentinel"]["count"].as_u64();
        let sentinels =
            sentinels.map_or(String::new(), |it| format!(", {}", count(it, "Sentinel")));
        let groups = scenario["clients"]
            .as_array()
            .map_or(&[][..], Vec::as_slice);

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
            (
                "All drills".to_owned(),
                "Each row has the worst figures of its runs.".to_owned(),
            )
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

fn describe_input(input: &InitInputFileEntry, out: &Output) -> String {
    let rows = SettingTreatment::VARIANTS
        .iter()
        .map(|it| render_rows(input, *it, out));
    let rows: String = rows.collect();
    if rows.is_empty() && out.quiet() {
        return rows;
    }
    format!("{} ({})\n{rows}\n", escape(&input.file), input.format)
}

fn render_rows(input: &InitInputFileEntry, treatment: SettingTreatment, out: &Output) -> String {
    use SettingTreatment::{Default, Irrelevant, Unknown, Unsupported};
    if out.quiet() && !matches!(treatment, Unsupported | Unknown) {
        return String::new();
    }
    let settings = input.settings.iter().filter(|it| it.treatment == treatment);
    let settings = settings.unique_by(|it| &it.name);
    let row = |text: &str| labelled(&format!("  {}", treatment.label()), COLUMN, text);
    if treatment == Unsupported {
        let reason =
            |it: &SettingImportReport| row(&format!("{} {}", it.name, it.reason.unwrap_or("")));
        return settings.map(reason).collect();
    }
    let names: Vec<&str> = settings.map(|it| &*it.name).collect();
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
