//! The columns of the table of remedies.

mod runbook;

use std::fmt;

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, Remedy as ProposedRule};

use crate::adverse::AdverseFault;
use crate::patch::{ScenarioPatch, TimelineStepEdit};
use crate::setting_edit::{SettingEdit, override_texts};
use crate::steps::{HandOverProcedure, TopologyChange};
use crate::symptom::{HarmSymptoms, Symptom};

/// One row of the table: something that a user can change.
pub struct Remedy {
    /// Its identity, which tests and logs show.
    pub name: &'static str,
    /// It is tried only against a harm with one of these symptoms. Any other gain would be luck.
    pub(crate) causes: &'static [Symptom],
    /// Returns whether the deployment lacks it and can have it. An `edit` that changes nothing is
    /// left out anyway.
    pub(crate) applies: fn(&Situation<'_>) -> bool,
    pub(crate) edit: Edit,
    /// The change and its purpose, as sentences.
    pub(crate) sentence: Text,
    /// The cost that no run measures, as sentences.
    pub(crate) price: &'static str,
    /// The fact that must hold for it to be safe, unless its `steps` check that.
    pub(crate) caution: Option<&'static str>,
    pub steps: Steps,
    pub(crate) properties: &'static [Property],
    /// The faults that it is known to worsen. It is offered only if they lose no more writes with it.
    pub(crate) worsens: &'static [AdverseFault],
}

/// A scenario with a harm.
pub struct Situation<'a> {
    pub plan: &'a Plan,
    /// The version of the nodes that have none of their own.
    pub version: &'a Behaviour,
    pub symptoms: &'a HarmSymptoms,
}

/// Words that may depend on the scenario.
#[derive(Copy, Clone)]
pub(crate) enum Text {
    Fixed(&'static str),
    Built(fn(&Plan) -> String),
}

impl Text {
    pub fn of(self, plan: &Plan) -> String {
        match self {
            Text::Fixed(text) => text.to_owned(),
            Text::Built(build) => build(plan),
        }
    }
}

/// The edit of a scenario that simulates a remedy. A `label` is its name in a report's table.
#[derive(Copy, Clone)]
pub(crate) enum Edit {
    /// New values for settings of the servers or the Sentinels, the main setting first.
    Settings(fn(&Plan) -> Vec<SettingEdit>),
    /// Other commands of the operator.
    Timeline {
        label: &'static str,
        edits: fn(&Plan) -> Vec<TimelineStepEdit>,
    },
    /// A wait in the operator's commands. Reruns find its length, which `edits` gets.
    Wait {
        label: &'static str,
        edits: fn(&Plan, Duration) -> Vec<TimelineStepEdit>,
    },
    /// A change to the processes or their platform. The patch is empty if only a newly generated
    /// scenario can have the change.
    Topology {
        label: Text,
        patch: fn(&Plan) -> ScenarioPatch,
    },
    /// An upgrade to the nearest release for which this function is true.
    Upgrade(fn(&Behaviour) -> bool),
    /// New parameters for a group of modelled clients, which the function gets by its index.
    Clients {
        label: &'static str,
        parameters: fn(&Plan, usize) -> Vec<SettingEdit>,
    },
    /// The recipe of each group's library.
    Recipe,
    /// Proposed rules of the server, on top of the scenario's version.
    Proposal(&'static [ProposedRule]),
    /// The removal of the scenario's stated rule.
    NoRule,
    /// No scenario can show it.
    InWords,
}

/// The way in which an operator makes a change to a running deployment.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Steps {
    /// The sentence names all that there is to do.
    InSentence,
    /// `CONFIG SET` on each node, and then an edit of its file.
    SetOnNodes,
    /// The same, with the checks that keep a restart from loading a missing AOF.
    TurnOnAof,
    /// The same, once each replica is in sync.
    RequireReplicas,
    /// `SENTINEL SET` on each Sentinel, and then an edit of its file.
    SetOnSentinels,
    /// The same, for a setting that no reply of a Sentinel shows.
    SetUnseenOnSentinels,
    HandOver(HandOverProcedure),
    /// The same, and then the restart of the old primary.
    HandOverBeforeStop(HandOverProcedure),
    Topology(TopologyChange),
}

/// A fact about a remedy that a search or a report must respect.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Property {
    /// A drill may recommend it for a whole deployment, and a test follows its steps on real servers.
    /// The other remedies give up a safeguard, depend on a race, or suit only one scenario.
    SuitsDeployments,
    /// The customers of a managed service can make this change of its topology.
    SuitsManagedServices,
    /// Every client library that it changes can do it, so a preset of a real one gets it too.
    SuitsAnyLibrary,

    /// It loses more data in a failure or a race that one scenario need not show.
    RisksData,
    /// That risk is a matter of degree, as a timeout trades the outage against false alarms,
    /// whereas the other risky remedies remove a safeguard.
    RisksDataByDegree,
    /// It gives up availability in failures that no drill need show.
    RisksAvailability,
    /// It only turns redirects off or delays them. That can silence a check while the clients suffer
    /// as much as before, so it is tried last.
    HidesHarm,

    /// Without it there is no ordinary automatic failover, so that one's costs are not its price.
    EnablesFailover,
    /// It can make another change safe: restarts then keep the data or the roles, or clients leave a
    /// former primary.
    Safeguards,
    /// It is not tried against a loss, but gets the credit if it happens to reduce one.
    LimitsLoss,
    /// It sets a time or a count that an assumed one may exceed or fall short of.
    SetsThreshold,

    /// To edit the files and restart, in place of its steps, would lose the data.
    NeedsOrder,
    /// The running processes lack it until they are replaced.
    NeedsRestart,
    NeedsValkey9,
}

impl Remedy {
    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    /// Returns whether it acts on one of the `symptoms`.
    pub fn addresses(&self, symptoms: &HarmSymptoms) -> bool {
        self.causes.iter().any(|cause| symptoms.has(*cause))
    }

    /// Returns whether it changes the operator's commands.
    pub fn is_procedure(&self) -> bool {
        matches!(self.edit, Edit::Timeline { .. })
    }

    pub fn is_setting(&self) -> bool {
        matches!(self.edit, Edit::Settings(_))
    }

    /// Returns whether an operator makes it, by following a runbook.
    pub fn is_for_operators(&self) -> bool {
        self.is_procedure() || self.is_setting() || matches!(self.edit, Edit::Topology { .. })
    }

    /// Returns whether its settings belong in `sentinel.conf`.
    pub fn is_for_sentinels(&self) -> bool {
        matches!(
            self.steps,
            Steps::SetOnSentinels | Steps::SetUnseenOnSentinels
        )
    }

    pub fn topology(&self) -> Option<TopologyChange> {
        if let Steps::Topology(topology) = self.steps {
            Some(topology)
        } else {
            None
        }
    }

    /// Returns the names and new values of its settings, if it [is a setting](Self::is_setting).
    pub fn values(&self, plan: &Plan) -> Vec<(&'static str, String)> {
        let Edit::Settings(settings) = self.edit else {
            return Vec::new();
        };
        let edits = settings(plan).into_iter();
        edits.map(|edit| (edit.key, edit.value)).collect()
    }

    /// Returns the edits of `plan` that simulate an [operator's](Self::is_for_operators) change.
    pub fn patch(&self, plan: &Plan) -> ScenarioPatch {
        match self.edit {
            Edit::Settings(settings) => ScenarioPatch::of_settings(settings(plan)),
            Edit::Timeline { edits, .. } => ScenarioPatch {
                timeline: edits(plan),
                ..ScenarioPatch::default()
            },
            Edit::Topology { patch, .. } => patch(plan),
            Edit::Wait { .. }
            | Edit::Upgrade(_)
            | Edit::Clients { .. }
            | Edit::Recipe
            | Edit::Proposal(_)
            | Edit::NoRule
            | Edit::InWords => ScenarioPatch::default(),
        }
    }

    /// Names an operator's change, in a phrase that follows "with".
    pub(crate) fn phrase(&self, plan: &Plan) -> String {
        if let Edit::Timeline { label, .. } = self.edit {
            format!("the procedure \"{label}\"")
        } else if let Edit::Topology { label, .. } = self.edit {
            label.of(plan)
        } else {
            let values = self.values(plan).into_iter();
            let mut lines = values.map(|(name, value)| format!("`{name} {value}`"));
            lines.join(" and ")
        }
    }

    /// Names an operator's change in a table.
    pub(crate) fn label(&self, plan: &Plan) -> String {
        if let Edit::Timeline { label, .. } = self.edit {
            label.to_owned()
        } else if let Edit::Settings(settings) = self.edit {
            override_texts(&settings(plan)).remove(0)
        } else {
            self.phrase(plan).replace('`', "")
        }
    }
}

impl PartialEq for Remedy {
    fn eq(&self, other: &Remedy) -> bool {
        self.name == other.name
    }
}

impl fmt::Debug for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
