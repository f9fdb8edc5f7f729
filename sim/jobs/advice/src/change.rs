//! A remedy that is fitted to one scenario, and the combination of several.

use std::sync::Arc;

use itertools::Itertools;
use rebound_diagnosis::words::join_with_and;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, Remedy as ProposedRule};
use rebound_trial::features::oldest_version;
use rebound_trial::platform::PlatformProfile;

use crate::patch::ScenarioPatch;
use crate::recipe::{GroupRecipe, RecipeAdvice, may_have};
use crate::release::{describe_upgrade, later_releases, upgrade_label, version_option};
use crate::remedy::{Edit, Property, Remedy, Situation};
use crate::report::SuggestedScenarioChange;
use crate::setting_edit::{SettingEdit, override_texts};

/// The lengths that a search tries for a wait, in milliseconds.
const WAITS_MS: [u64; 8] = [500, 1_000, 2_000, 3_000, 5_000, 10_000, 30_000, 60_000];

/// The least time for which clients must keep sending after a delayed step, so that a run can show
/// its harm.
const LOAD_AFTER_WAIT: Duration = Duration::millis(500);

/// The reason why a change is tried.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeBasis {
    /// The diagnosis names a cause on which it acts.
    Diagnosis,
    /// It sometimes helps, so only the runs can speak for it.
    Guess,
    /// It hides the harm, whatever the cause.
    LastResort,
}

/// A change that may help.
#[derive(Clone, Debug)]
pub struct Change {
    pub remedy: &'static Remedy,
    pub basis: ChangeBasis,
    /// Its name in a table.
    pub label: String,
    /// The part of it that `--set` makes.
    settings: Vec<SettingEdit>,
    /// The release, or the proposal, that takes the place of the run's version.
    version: Option<&'static Behaviour>,
    /// The length of an [`Edit::Wait`].
    pub(crate) wait: Option<Duration>,
    /// The names of the groups of clients that `sentence` is about. Empty if it has its own subject.
    clients: Vec<String>,
    sentence: String,
    costs: Vec<String>,
    pub recipe: Option<RecipeAdvice>,
    /// See [`Property::HidesHarm`]. A recipe does that too if it turns redirects off.
    pub(crate) hides_harm: bool,
}

/// The identity of a change. The diagnoses of two runs can propose one change for different reasons.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangeId {
    /// The name of its version, or else that of its remedy.
    name: &'static str,
    settings: Vec<SettingEdit>,
    wait: Option<Duration>,
}

impl PartialEq for Change {
    fn eq(&self, other: &Change) -> bool {
        self.id() == other.id()
    }
}

impl Situation<'_> {
    /// Returns the changes that act on a symptom, the most promising first.
    pub fn candidates(&self) -> Vec<Change> {
        let relevant = Remedy::all().filter(|remedy| remedy.addresses(self.symptoms));
        let by_symptom = relevant.sorted_by_key(|remedy| self.symptoms.rank_of(remedy.causes));

        let mut changes: Vec<Change> = by_symptom.flat_map(|remedy| self.fit(remedy)).collect();
        changes.sort_by_key(Change::rank);
        changes.into_iter().unique_by(Change::id).collect()
    }

    /// Returns the changes that apply `remedy`: one for each library if it is the recipes, one for
    /// each length if it is a wait, and none if the scenario has no use for it.
    pub fn fit(&self, remedy: &'static Remedy) -> Vec<Change> {
        if !(remedy.applies)(self) {
            return Vec::new();
        }

        let change = match remedy.edit {
            Edit::Settings(_) | Edit::Timeline { .. } | Edit::Topology { .. } => {
                self.fit_to_servers(remedy)
            }
            Edit::Wait { label, .. } => return self.fit_waits(remedy, label),
            Edit::Upgrade(has_fix) => self
                .first_release_with(has_fix)
                .map(|release| self.upgrade(remedy, release)),
            Edit::Clients { label, parameters } => self.fit_to_clients(remedy, label, parameters),
            Edit::Recipe => return self.fit_recipes(remedy),
            Edit::Proposal(rules) => self.fit_proposal(remedy, rules),
            Edit::NoRule => Some(Change {
                settings: vec![SettingEdit::new("rule", "none")],
                ..self.change(remedy, "rule=none".to_owned())
            }),
            Edit::InWords => None,
        };
        change.into_iter().collect()
    }

    /// Returns a change that has the words of `remedy`, and no edit yet.
    fn change(&self, remedy: &'static Remedy, label: String) -> Change {
        let basis = if remedy.has(Property::HidesHarm) {
            ChangeBasis::LastResort
        } else if self.symptoms.rank_of(remedy.causes).is_some() {
            ChangeBasis::Diagnosis
        } else {
            ChangeBasis::Guess
        };

        Change {
            remedy,
            basis,
            label,
            settings: Vec::new(),
            version: None,
            wait: None,
            clients: Vec::new(),
            sentence: remedy.sentence.of(self.plan),
            costs: vec![remedy.price.to_owned()],
            recipe: None,
            hides_harm: remedy.has(Property::HidesHarm),
        }
    }

    fn fit_to_servers(&self, remedy: &'static Remedy) -> Option<Change> {
        let plan = self.plan;

        // The steps of a failover and most settings belong to a managed service.
        if let Some(platform) = plan.platform {
            let values = remedy.values(plan);
            let open = PlatformProfile::of(platform).customer_settings;
            let is_open = values.first().is_some_and(|(name, _)| open.contains(name));
            if !is_open && !remedy.has(Property::SuitsManagedServices) {
                return None;
            }
        }

        let patch = remedy.patch(plan);
        if remedy.is_procedure() && !patch.edits_file() {
            return None;
        }

        let mut change = self.change(remedy, remedy.label(plan));
        change.settings = patch.settings;
        if remedy.is_setting() {
            let purpose = change.sentence.trim_end_matches('.');
            change.sentence = format!("{purpose}: set {}.", remedy.phrase(plan));
        }
        Some(change)
    }

    /// Returns the waits for which the scenario's phases have room, the shortest first.
    fn fit_waits(&self, remedy: &'static Remedy, label: &str) -> Vec<Change> {
        let mut changes = Vec::new();
        for wait in WAITS_MS.map(Duration::millis) {
            let mut change = self.change(remedy, format!("a wait of {wait} {label}"));
            change.wait = Some(wait);
            change.sentence = format!("Wait {wait} longer {label}. {}", change.sentence);

            let patch = change.patch(self.plan);
            let has_room = |changed: Plan| {
                let mut times = changed.estimated_step_times().into_iter();
                times.all(|at| at + LOAD_AFTER_WAIT <= changed.limits.load_until)
            };
            if !patch.edits_file() || !patch.apply(self.plan).is_some_and(has_room) {
                break;
            }
            changes.push(change);
        }
        changes
    }

    /// Returns the nearest later release that has a fix, unless all nodes have that.
    fn first_release_with(&self, has_fix: fn(&Behaviour) -> bool) -> Option<&'static Behaviour> {
        let current = oldest_version(self.plan, self.version);
        if has_fix(current.plain_release()) {
            return None;
        }
        later_releases(current).find(|release| has_fix(release))
    }

    /// Returns the upgrade of the nodes that are older than `release`.
    pub(crate) fn upgrade(&self, remedy: &'static Remedy, release: &'static Behaviour) -> Change {
        let current = oldest_version(self.plan, self.version);
        let mut change = self.change(remedy, upgrade_label(current, release));
        change.sentence = describe_upgrade(current, release, &change.sentence);

        let is_older = |version: &Behaviour| version.age_order() < release.age_order();
        if is_older(self.version) {
            change.version = Some(release);
        }

        // A node's own version outranks `--version`.
        for node in &self.plan.nodes {
            if node.version.is_some_and(is_older) {
                let edit = SettingEdit::new("version", version_option(release));
                change.settings.push(edit.at(&node.name));
            }
        }

        let of_sentinels = self.plan.document.sentinel_version_name();
        if of_sentinels
            .and_then(Behaviour::named)
            .is_some_and(is_older)
        {
            let edit = SettingEdit::new("version", version_option(release));
            change.settings.push(edit.at("sentinel"));
        }
        change
    }

    fn fit_proposal(&self, remedy: &'static Remedy, rules: &[ProposedRule]) -> Option<Change> {
        if self.version.binaries().is_some() {
            return None;
        }

        let names = rules.iter().map(|rule| rule.name()).join("+");
        let patched = |base: &Behaviour| Behaviour::named(&format!("{}+{names}", base.name));
        let mut change = self.change(remedy, format!("{names} (unreleased)"));
        change.version = Some(patched(self.version)?);

        for node in &self.plan.nodes {
            if let Some(own) = node.version.and_then(patched) {
                let edit = SettingEdit::new("version", own.name);
                change.settings.push(edit.at(&node.name));
            }
        }

        let list = |text: fn(ProposedRule) -> &'static str| {
            join_with_and(&rules.iter().copied().map(text).collect_vec())
        };
        change.sentence += &format!(": with `{names}`, {}.", list(ProposedRule::summary));
        change
            .costs
            .push(format!("Its drawback: {}.", list(ProposedRule::costs)));
        Some(change)
    }

    /// Returns the indices of the harmed groups of modelled clients.
    fn harmed_models(&self) -> impl Iterator<Item = usize> {
        let groups = self.symptoms.harmed_groups.iter().copied();
        groups.filter(|index| *index < self.plan.modelled_groups().len())
    }

    fn fit_to_clients(
        &self,
        remedy: &'static Remedy,
        label: &str,
        parameters: fn(&Plan, usize) -> Vec<SettingEdit>,
    ) -> Option<Change> {
        let mut change = self.change(remedy, label.to_owned());
        let suits_any_library = remedy.has(Property::SuitsAnyLibrary);

        for index in self.harmed_models() {
            let missing = parameters(self.plan, index);
            if missing.is_empty() || !(suits_any_library || may_have(self.plan, index, &missing)) {
                continue;
            }

            let group = &self.plan.groups[index].name;
            change.clients.push(group.clone());
            for edit in missing {
                change.settings.push(edit.at(group));
            }
        }

        if change.settings.is_empty() {
            return None;
        }
        if !suits_any_library {
            change
                .costs
                .push("Not every library can do this.".to_owned());
        }
        Some(change)
    }

    fn fit_recipes(&self, remedy: &'static Remedy) -> Vec<Change> {
        let recipes = self
            .harmed_models()
            .filter_map(|index| GroupRecipe::of(self.plan, index));
        let recipes = recipes.collect_vec();

        let mut changes = Vec::new();
        for library in recipes.iter().map(|recipe| &recipe.library).unique() {
            let mut change = self.change(remedy, format!("the recipe for {library}"));
            let mut groups = Vec::new();
            let mut excerpts = Vec::new();

            for recipe in recipes.iter().filter(|recipe| recipe.library == *library) {
                groups.push(recipe.group.clone());
                change.settings.extend_from_slice(&recipe.settings);
                change.hides_harm |= recipe.turns_redirects_off;
                if !excerpts.contains(&recipe.excerpt) {
                    excerpts.push(recipe.excerpt.clone());
                }
            }

            change.sentence = format!(
                "Build {} as {} shows (`{}`).",
                name_clients(&groups),
                change.label,
                excerpts[0].file
            );
            change.recipe = Some(RecipeAdvice {
                library: library.clone(),
                excerpts,
            });
            changes.push(change);
        }
        changes
    }
}

/// Names groups of clients, as in "the clients `web` and `jobs`".
fn name_clients(groups: &[String]) -> String {
    let quoted = groups
        .iter()
        .map(|group| format!("`{group}`"))
        .collect_vec();
    format!("the clients {}", join_with_and(&quoted))
}

impl Change {
    pub fn id(&self) -> ChangeId {
        ChangeId {
            name: self
                .version
                .map_or(self.remedy.name, |version| version.name),
            settings: self.settings.clone(),
            wait: self.wait,
        }
    }

    /// Returns its place in a search. Anything that exists comes before an unreleased proposal, and
    /// a change that takes less work comes before another with the same basis.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let work = match self.remedy.edit {
            Edit::Timeline { .. } | Edit::Wait { .. } | Edit::NoRule => 0,
            Edit::Settings(_) | Edit::Topology { .. } => 1,
            Edit::Upgrade(_) => 2,
            Edit::Clients { .. } | Edit::Recipe | Edit::Proposal(_) | Edit::InWords => 3,
        };
        (self.is_unreleased(), self.basis, work)
    }

    /// Returns a phrase that follows "with".
    pub fn phrase(&self, plan: &Plan) -> String {
        if self.remedy.is_for_operators() {
            self.remedy.phrase(plan)
        } else {
            self.label.clone()
        }
    }

    fn patch(&self, plan: &Plan) -> ScenarioPatch {
        let mut patch = self.remedy.patch(plan);
        patch.settings.clone_from(&self.settings);
        if let (Edit::Wait { edits, .. }, Some(wait)) = (self.remedy.edit, self.wait) {
            patch.timeline = edits(plan, wait);
        }
        patch
    }

    /// Returns its values of `--set`.
    pub fn overrides(&self) -> Vec<String> {
        override_texts(&self.settings)
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        matches!(self.remedy.edit, Edit::Upgrade(_))
    }

    pub(crate) fn is_unreleased(&self) -> bool {
        matches!(self.remedy.edit, Edit::Proposal(_))
    }

    /// Returns whether an edit of `plan` shows it.
    pub(crate) fn is_simulated(&self, plan: &Plan) -> bool {
        self.version.is_some() || !self.settings.is_empty() || self.patch(plan).edits_file()
    }

    /// Returns whether only a ranking of all changes may offer it. A risk by degree is worth taking if
    /// the diagnosis names its remedy.
    pub(crate) fn gives_up_safeguard(&self) -> bool {
        let is_justified =
            self.remedy.has(Property::RisksDataByDegree) && self.basis == ChangeBasis::Diagnosis;
        self.remedy.has(Property::RisksData) && !is_justified
    }
}

/// Changes that are made together, as one edit of a scenario.
#[derive(Clone)]
pub struct ChangeSet {
    changes: Vec<Change>,
    patch: ScenarioPatch,
    version: Option<&'static Behaviour>,
}

impl PartialEq for ChangeSet {
    fn eq(&self, other: &ChangeSet) -> bool {
        self.changes == other.changes
    }
}

impl ChangeSet {
    /// Combines changes to `plan`, unless two of them edit the timeline, the version or one setting.
    pub fn new(changes: &[Change], plan: &Plan) -> Option<ChangeSet> {
        let upgrades = changes.iter().filter(|change| change.is_upgrade());
        // Nobody can install a proposal, so a change that exists is judged without it.
        let has_proposal = changes.iter().any(Change::is_unreleased);
        if upgrades.count() > 1 || (has_proposal && changes.len() > 1) {
            return None;
        }

        let mut patch = ScenarioPatch::default();
        for change in changes {
            patch = patch.merge(change.patch(plan))?;
        }
        Some(ChangeSet {
            changes: changes.to_vec(),
            patch,
            version: changes.iter().find_map(|change| change.version),
        })
    }

    /// Returns its name in a table.
    pub fn label(&self) -> String {
        self.changes
            .iter()
            .map(|change| &change.label)
            .join(" and ")
    }

    pub fn risks_data(&self) -> bool {
        let mut changes = self.changes.iter();
        changes.any(|change| change.remedy.has(Property::RisksData))
    }

    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Returns the changed scenario and its version, or `None` if they are not valid.
    pub fn apply(
        &self,
        plan: &Plan,
        version: &'static Behaviour,
    ) -> Option<(Arc<Plan>, &'static Behaviour)> {
        let changed = self.patch.apply(plan)?;
        let version = self.version.unwrap_or(version);
        if version.binaries().is_none() {
            changed.check_shutdown_options(version).ok()?;
        }
        Some((Arc::new(changed), version))
    }

    /// Returns its stored form, which no run has recommended yet.
    pub fn describe(&self, plan: &Plan) -> SuggestedScenarioChange {
        let mut runbooks = Vec::new();
        let mut recipes = Vec::new();
        let mut version_name = None;
        for change in &self.changes {
            if change.remedy.is_for_operators() {
                runbooks.push(change.remedy.runbook(plan));
            }
            if let Some(recipe) = &change.recipe {
                recipes.extend_from_slice(&recipe.excerpts);
            }
            if let Some(version) = change.version {
                let is_release = change.is_upgrade();
                let option = if is_release {
                    version_option(version)
                } else {
                    version.name.to_owned()
                };
                version_name = Some(option);
            }
        }

        let costs = self.changes.iter().flat_map(|change| &change.costs);
        SuggestedScenarioChange {
            description: self.instructions(),
            cost: costs.filter(|cost| !cost.is_empty()).unique().join(" "),
            recommended: false,
            is_trade_off: false,
            overrides: override_texts(&self.patch.settings),
            version: version_name,
            timeline: self.patch.timeline.clone(),
            nodes: self.patch.nodes.clone(),
            closes_sessions: self.patch.closes_sessions,
            proxy_rise: self.patch.proxy_rise,
            runbooks,
            recipes,
        }
    }

    /// Returns the sentences of all changes. The same clients are named once.
    fn instructions(&self) -> String {
        let mut parts: Vec<(&[String], String)> = Vec::new();
        for change in &self.changes {
            let clients = change.clients.as_slice();
            if clients.is_empty() {
                parts.push((clients, change.sentence.clone()));
            } else if let Some((_, text)) = parts.iter_mut().find(|(named, _)| *named == clients) {
                *text += &format!(" {}", change.sentence);
            } else {
                let text = format!("Change {}. {}", name_clients(clients), change.sentence);
                parts.push((clients, text));
            }
        }
        parts.into_iter().map(|(_, text)| text).join(" ")
    }
}
