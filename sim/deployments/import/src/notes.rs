//! The errors, warnings and assumptions that `init` collects while it reads a deployment.

use std::collections::BTreeSet;
use std::fmt::Display;

use itertools::Itertools;
use rebound_sim::scenario::{ProxyHealthCheck, shell_word, truncate};
use rebound_trial::catalogue::StoppedProcesses;
use rebound_trial::platform::other_service_at;

use crate::concern::{Concern, ImportWarning};
use crate::defect::{DefectKind, DeploymentDefect, FactOrigin};
use crate::directive::ConfigDirective;
use crate::options::FailoverKind;
use crate::process::ProcessConfig;
use crate::report::{InitInputFileEntry, InitInputFormat, SettingImportReport, SettingTreatment};
use crate::source::{InputPlace, is_listed, matches_glob};
use crate::template::is_unknown;
use crate::variation::{AssumedRange, AssumedSubject, Assumption, RangeEnd, Variation};

/// The advice for an unknown that the deployment's own scripts answer.
pub(crate) const RUN_SCRIPTS: &str = "Run the scripts with --export-scripts DIR";

/// The kind of an input that is neither simulated nor known to be harmless.
#[derive(Copy, Clone, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum UnreadKind {
    Backend,
    Directive,
    Field,
    #[strum(to_string = "entry point of the image")]
    Image,
    Object,
    Service,
    Variable,
}

/// The parts in which two proxies of one deployment must agree.
#[derive(Clone, PartialEq)]
pub(crate) struct ProxySignature {
    pub servers: Vec<(String, String)>,
    pub check: Option<ProxyHealthCheck>,
    pub requests: Vec<String>,
    pub max_connections: Option<u64>,
}

/// The drills that depend on an unknown.
#[derive(Copy, Clone, Default, PartialEq, Eq, Hash)]
pub enum UnknownScope {
    #[default]
    All,
    Restart,
    Shutdown,
    Rollout,
    HostLoss,
    /// The primary's process ends, and stays down for long enough that something can notice.
    Crash,
    /// The primary crashes like that, loses its host, or is cut off.
    LostPrimary,
}

impl UnknownScope {
    fn of_field(name: &str) -> UnknownScope {
        let scopes = [
            (
                Self::Shutdown,
                "depends_on readinessGates stop_grace_period stop_signal",
            ),
            (
                Self::Rollout,
                "rollback_config strategy update_config updateStrategy",
            ),
            (
                Self::HostLoss,
                "*/hostname */zone affinity nodeAffinity podAffinity nodeName nodeSelector placement",
            ),
        ];
        let scope = scopes.iter().find(|(_, names)| is_listed(name, names));
        scope.map_or(Self::All, |(scope, _)| *scope)
    }

    pub fn includes(self, drill: FailoverKind) -> bool {
        match self {
            Self::All => true,
            Self::Restart => drill.stops() != StoppedProcesses::None,
            Self::Shutdown => drill.stops().is_replacement(),
            Self::Rollout => drill.is_rolling(),
            Self::HostLoss => drill.stops().is_host_loss(),
            Self::Crash => matches!(
                drill.stops(),
                StoppedProcesses::Primary
                    | StoppedProcesses::OneForGood
                    | StoppedProcesses::MostVoters
            ),
            Self::LostPrimary => {
                Self::Crash.includes(drill)
                    || Self::HostLoss.includes(drill)
                    || drill == FailoverKind::SplitBrain
            }
        }
    }
}

/// Returns whether `loadmodule` names a well-known module that only adds data types and their commands.
fn is_data_module(directive: &ConfigDirective) -> bool {
    const FILES: &str = "*bloom.so *json.so *search.so *timeseries.so";
    let path = directive.arguments.first();
    path.is_some_and(|path| is_listed(&path.to_ascii_lowercase(), FILES))
}

/// A mistake that breaks the deployment, and that no run reproduces.
#[derive(Clone)]
pub struct KnownProblem {
    /// The mistake and its fix, for the scenario.
    pub text: String,
    /// The same with its place, for the report.
    pub warning: String,
    /// Whether it concerns the choice of the primary. A run with the start scripts repeats that
    /// choice, whereas it replaces settings such as `bind`.
    pub is_about_topology: bool,
    /// False if a further input could show that there is no mistake.
    pub is_certain: bool,
}

/// An entry of a scenario's `unknowns`.
#[derive(Clone, PartialEq, Eq, Hash, serde::Serialize)]
pub struct ImportUnknown {
    pub text: String,
    /// The kind of script that has the answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub script: Option<&'static str>,
    /// If it concerns only settings, whether each of their processes is a Sentinel. Replies then answer it.
    #[serde(skip)]
    pub settings_of: BTreeSet<bool>,
    #[serde(skip)]
    pub scope: UnknownScope,
}

/// Everything that the user is told besides the scenario. Pods share files, so entries repeat.
#[derive(Clone, Default)]
pub struct ImportNotes {
    /// The names that `--ignore` declares harmless.
    ignored: Vec<String>,
    /// The value of [`ImportUnknown::settings_of`] for new unknowns.
    settings_of: BTreeSet<bool>,
    /// The messages of the unknowns so far, without their places.
    reported: BTreeSet<(String, BTreeSet<bool>)>,
    /// The value of [`ImportUnknown::scope`] for new unknowns that state none.
    scope: UnknownScope,
    /// The name, the message and the scope of each unread service or object.
    bystanders: Vec<(String, String, UnknownScope)>,
    /// The first proxy that was read.
    pub(crate) proxy: Option<ProxySignature>,
    /// The first Kubernetes cluster domain that was accepted.
    pub(crate) cluster_domain: Option<String>,
    /// The assumptions that can be varied.
    pub ranges: Vec<AssumedRange>,
    /// The extremes that can change a row's harm. The first one of each fact is the more dangerous.
    pub range_ends: Vec<RangeEnd>,
    /// The parts of the deployment that were not understood, and that keep a drill from being clean.
    pub unknowns: Vec<ImportUnknown>,
    /// The unknowns and overrides that can reverse every result, and with which a report therefore begins.
    pub leading: Vec<String>,
    /// True if the deployment is on a service that no drill imitates.
    pub is_on_other_service: bool,
    /// True if a script or an image hides the settings of a process.
    pub has_guessed_settings: bool,
    /// Mistakes that prevent a scenario.
    pub errors: Vec<String>,
    /// Mistakes that make every drill inconclusive.
    pub problems: Vec<KnownProblem>,
    /// Other reasons why a failover will go wrong or the drill may mislead, each with its fix.
    pub warnings: Vec<String>,
    /// The warnings and assumptions that are risks in themselves.
    pub defects: Vec<DeploymentDefect>,
    /// The identities of all unknowns, problems and warnings that were raised.
    pub concerns: Vec<Concern>,
    pub assumptions: Vec<Assumption>,
    pub inputs: Vec<InitInputFileEntry>,
}

impl ImportNotes {
    pub fn ignoring(ignored: Vec<String>) -> ImportNotes {
        ImportNotes {
            ignored,
            ..ImportNotes::default()
        }
    }

    /// Returns whether the user has declared `name` harmless, and states that as an assumption.
    pub(crate) fn is_ignored(&mut self, name: &str) -> bool {
        let pattern = self
            .ignored
            .iter()
            .find(|pattern| matches_glob(name, pattern));
        let Some(pattern) = pattern else {
            return false;
        };
        self.assume(format!("{pattern} cannot affect a failover (--ignore)."));
        true
    }

    /// Notes an unknown that `--ignore` can answer. Only the first place of each name is kept.
    #[track_caller]
    pub(crate) fn unread(&mut self, kind: UnreadKind, place: &InputPlace, name: &str) {
        let name = truncate(name, 200);
        let condition = if kind == UnreadKind::Service {
            "is only a client, or does not use the servers"
        } else {
            "cannot affect a failover"
        };
        let hint = if kind == UnreadKind::Image {
            " If the deployment runs, add --cli."
        } else {
            ""
        };
        let text = format!(
            "the {kind} {name} is not simulated. If it {condition}, pass --ignore {}.{hint}",
            shell_word(&name)
        );

        if self.is_ignored(&name) || !self.mark_reported(&text) {
            return;
        }

        let text = format!("{place}: {text}");
        if matches!(kind, UnreadKind::Service | UnreadKind::Object) {
            // These wait for `report_bystanders`, which makes one unknown of a long list.
            self.bystanders.push((name, text, self.scope));
        } else if kind == UnreadKind::Field {
            self.unknown_within(UnknownScope::of_field(&name), text);
        } else {
            self.unknown(text);
        }
    }

    /// Notes an unknown if `address` belongs to a managed service that no drill imitates.
    pub(crate) fn check_service(&mut self, address: &str) {
        let Some(service) = other_service_at(address) else {
            return;
        };

        self.is_on_other_service = true;
        let text = format!(
            "The host name belongs to {service}, which Rebound does not imitate. The drills have \
             ordinary nodes, so their figures do not apply to it."
        );
        if self.mark_reported(&text) {
            self.leading_unknown(text);
        }
    }

    /// Remembers the `message` of an unknown, which lacks its place. Returns whether it is new.
    fn mark_reported(&mut self, message: &str) -> bool {
        self.reported
            .insert((message.to_owned(), self.settings_of.clone()))
    }

    /// Turns the unread services and objects into unknowns. Those of a whole namespace make one for
    /// each scope.
    pub(crate) fn report_bystanders(&mut self) {
        const MAX_NAMED: usize = 8;
        let bystanders = std::mem::take(&mut self.bystanders);

        for scope in bystanders.iter().map(|(_, _, scope)| *scope).unique() {
            let alike = bystanders.iter().filter(|(_, _, own)| *own == scope);
            let alike = alike.collect_vec();
            if alike.len() <= MAX_NAMED {
                for (_, text, _) in alike {
                    self.unknown_within(scope, text);
                }
                continue;
            }

            let (example, _, _) = alike[0];
            let text = format!(
                "{} other services and objects, such as {example}, are not simulated (--ignore 'NAME*').",
                alike.len()
            );
            self.unknown_within(scope, text);
        }
    }

    /// Limits the unknowns that `report` adds to the drills of `scope`.
    pub(crate) fn within(&mut self, scope: UnknownScope, report: impl FnOnce(&mut Self)) {
        self.scope = scope;
        report(self);
        self.scope = UnknownScope::All;
    }

    /// Marks the unknowns that `report` adds as concerning only the settings of some processes.
    pub(crate) fn about_settings(
        &mut self,
        are_sentinels: impl IntoIterator<Item = bool>,
        report: impl FnOnce(&mut Self),
    ) {
        self.settings_of.extend(are_sentinels);
        report(self);
        self.settings_of.clear();
    }

    /// Notes that a directive of `process` is invalid. That is an error only if its value is known.
    pub(crate) fn reject(
        &mut self,
        process: &ProcessConfig,
        directive: &ConfigDirective,
        error: String,
    ) {
        match &process.container {
            Some(facts) if facts.is_uncertain => {}
            Some(facts) if is_unknown(&directive.value()) => {
                let fix = if facts.is_pod {
                    "Pass the object that defines it"
                } else {
                    "Run `docker compose config | rebound drill -`"
                };
                self.unknown(directive.error(&format!(
                    "a value is not in the files, so the drill has the default. {fix}."
                )));
            }
            Some(_) | None => self.errors.push(error),
        }
    }

    /// Adds the notes of another drill for the same inputs.
    pub fn merge(&mut self, other: ImportNotes) {
        self.unknowns.extend(other.unknowns);
        self.leading.extend(other.leading);
        self.problems.extend(other.problems);
        self.warnings.extend(other.warnings);
        self.defects.extend(other.defects);
        self.concerns.extend(other.concerns);
        self.assumptions.extend(other.assumptions);
    }

    pub fn error(&mut self, place: &impl Display, message: impl Display) {
        self.errors.push(format!("{place}: {message}"));
    }

    #[track_caller]
    pub(crate) fn problem(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.add_problem(text.clone(), text, false);
    }

    /// Notes a problem that a further input could rule out.
    #[track_caller]
    pub(crate) fn possible_problem(&mut self, text: String) {
        self.add_problem(text.clone(), text, false).is_certain = false;
    }

    #[track_caller]
    pub(crate) fn topology_problem(&mut self, text: String) {
        self.add_problem(text.clone(), text, true);
    }

    #[track_caller]
    pub(crate) fn problem_at(&mut self, place: &impl Display, text: impl Into<String>) {
        let text = text.into();
        self.add_problem(format!("{place}: {text}"), text, false);
    }

    #[track_caller]
    fn add_problem(
        &mut self,
        warning: String,
        text: String,
        is_about_topology: bool,
    ) -> &mut KnownProblem {
        self.concerns.push(Concern::of_caller());
        self.problems.push(KnownProblem {
            text,
            warning,
            is_about_topology,
            is_certain: true,
        });
        self.problems.last_mut().expect("it has just been added")
    }

    #[track_caller]
    pub fn unknown(&mut self, text: impl Into<String>) {
        self.unknown_within(self.scope, text);
    }

    /// Notes an unknown with which the report begins.
    #[track_caller]
    pub(crate) fn leading_unknown(&mut self, text: String) {
        self.unknown(&text);
        self.leading.push(text);
    }

    #[track_caller]
    pub(crate) fn unknown_within(&mut self, scope: UnknownScope, text: impl Into<String>) {
        self.add_unknown(scope, None, text.into());
    }

    /// Notes an unknown that a run with the deployment's own scripts answers. Of those that differ
    /// only in their place, the first is kept.
    #[track_caller]
    pub(crate) fn unknown_in_script_at(
        &mut self,
        script: &'static str,
        place: &InputPlace,
        message: String,
    ) {
        if self.mark_reported(&message) {
            self.add_unknown(self.scope, Some(script), format!("{place}: {message}"));
        }
    }

    /// Like [`Self::unknown_in_script_at`], for a start script and a text without a place. A
    /// repeated text is dropped.
    #[track_caller]
    pub(crate) fn unknown_in_script(&mut self, text: String) {
        if self.mark_reported(&text) {
            self.add_unknown(self.scope, Some("start"), text);
        }
    }

    #[track_caller]
    fn add_unknown(&mut self, scope: UnknownScope, script: Option<&'static str>, text: String) {
        self.concerns.push(Concern::of_caller());
        self.unknowns.push(ImportUnknown {
            text,
            script,
            scope,
            settings_of: self.settings_of.clone(),
        });
    }

    #[track_caller]
    pub(crate) fn warn(&mut self, text: impl Into<String>) {
        self.add_warning(ImportWarning::new(text));
    }

    /// Notes a defect that the input at `place` shows.
    #[track_caller]
    pub(crate) fn defect(&mut self, kind: DefectKind, place: &InputPlace, text: impl Into<String>) {
        let origins = vec![FactOrigin::Read(place.to_string())];
        self.add_warning_from(ImportWarning::of_defect(kind, text), origins);
    }

    pub(crate) fn add_warning(&mut self, warning: ImportWarning) {
        self.add_warning_from(warning, Vec::new());
    }

    fn add_warning_from(&mut self, warning: ImportWarning, origins: Vec<FactOrigin>) {
        if let Some(kind) = warning.defect {
            let text = warning.text.clone();
            self.defects.push(DeploymentDefect {
                kind,
                text,
                origins,
                setting: warning.setting,
            });
        }
        self.concerns.push(warning.concern);
        self.warnings.push(warning.text);
    }

    /// Puts `warnings` before all others. `origin_of` takes the name of a process.
    pub(crate) fn prepend_warnings(
        &mut self,
        warnings: Vec<ImportWarning>,
        origin_of: impl Fn(&str) -> Option<FactOrigin>,
    ) {
        let later = std::mem::take(&mut self.warnings);
        for warning in warnings {
            let subjects = warning.subjects.iter();
            let mut origins = subjects.filter_map(|name| origin_of(name)).collect_vec();
            if let Some(assumed @ FactOrigin::Assumed(_)) =
                warning.counterpart.as_deref().and_then(&origin_of)
            {
                origins.push(assumed);
            }
            self.add_warning_from(warning, origins);
        }
        self.warnings.extend(later);
    }

    /// Warns that `message` holds for `subject`, unless that was said of another one.
    #[track_caller]
    pub(crate) fn warn_of_first(&mut self, subject: &str, message: &str) {
        if self.mark_reported(message) {
            self.warn(format!("{subject} {message}"));
        }
    }

    pub(crate) fn assume(&mut self, text: impl Into<String>) {
        self.assumptions.push(Assumption {
            text: text.into(),
            subject: None,
        });
    }

    /// Notes an assumption about `subject`, and its plausible extremes.
    pub(crate) fn assume_within(
        &mut self,
        subject: AssumedSubject,
        extremes: impl Into<Vec<Variation>>,
        text: impl Into<String>,
    ) {
        let text = text.into();
        self.assumptions.push(Assumption {
            text: text.clone(),
            subject: Some(subject),
        });
        self.ranges.push(AssumedRange {
            subject,
            text,
            extremes: extremes.into(),
        });
    }

    /// Returns the value of `result`, or keeps its error.
    pub fn accept<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result.map_err(|error| self.errors.push(error)).ok()
    }

    /// Returns the report's entry for `file`, which gets `format` if it is new.
    pub fn input(&mut self, file: &str, format: InitInputFormat) -> &mut InitInputFileEntry {
        let index = self.inputs.iter().position(|input| input.file == file);
        let index = index.unwrap_or_else(|| {
            self.inputs.push(InitInputFileEntry {
                file: file.to_owned(),
                format,
                settings: Vec::new(),
            });
            self.inputs.len() - 1
        });
        &mut self.inputs[index]
    }

    /// Records how a directive was treated, and why.
    pub fn record(
        &mut self,
        directive: &ConfigDirective,
        (treatment, reason): (SettingTreatment, Option<&'static str>),
    ) {
        let runs_code = match &*directive.name {
            "loadmodule" => !is_data_module(directive),
            "sentinel client-reconfig-script" | "sentinel notification-script" => true,
            _ => false,
        };
        if treatment == SettingTreatment::Unknown
            || (treatment == SettingTreatment::Unsupported && runs_code)
        {
            self.unread(
                UnreadKind::Directive,
                &directive.place,
                directive.name.trim_start_matches("sentinel "),
            );
        }
        let input = self.input(&directive.place.file, InitInputFormat::ValkeyConf);
        if input.format == InitInputFormat::ValkeyConf && directive.name.starts_with("sentinel ") {
            input.format = InitInputFormat::SentinelConf;
        }
        input.settings.push(SettingImportReport {
            source: directive.source,
            line: directive.place.line,
            name: directive.name.clone(),
            treatment,
            reason,
        });
    }

    /// Keeps the first of equal entries, and puts the certain problems first.
    pub fn remove_repetitions(&mut self) {
        self.problems.sort_by_key(|problem| !problem.is_certain);
        for list in [&mut self.errors, &mut self.leading, &mut self.warnings] {
            *list = list.drain(..).unique().collect();
        }
        self.assumptions = self.assumptions.drain(..).unique().collect();
        for input in &mut self.inputs {
            let settings = input
                .settings
                .drain(..)
                .unique_by(|setting| (setting.line, setting.name.clone()));
            input.settings = settings.sorted_by_key(|setting| setting.line).collect();
        }
    }
}
