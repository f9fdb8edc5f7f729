//! Compares the servers of each shard with their primary, and the Sentinels with each other.
//!
//! A run shows only the settings that the model has, and only in the drills that the user selects.
//! This comparison covers every setting that is not known to be harmless.

use itertools::Itertools;
use rebound_sim::valkey::parse_bytes;
use rebound_trial::fitness::{
    DifferenceVerdict, KnownSetting, PromotionMode, SuccessorValues, UnfitValue, promotion_bar,
};

use super::DrillServers;
use super::differences::{NamedSettings, SettingDifference, compare, is_unreported};
use crate::concern::ImportWarning;
use crate::defect::DefectKind;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, ImportOptions};

/// Different values of these can all be right, so `warnings::access` tries each login instead.
const LOGIN_SETTINGS: [&str; 2] = ["masterauth", "masteruser"];

impl DrillServers {
    /// Returns whether `node` may become a primary. An operator respects a priority of 0 too.
    pub(super) fn is_promotable(&self, node: &ImportedNode) -> bool {
        self.may_promote(&node.settings)
    }

    fn may_promote(&self, server: &ImportedSettings) -> bool {
        let mode = match self.mode {
            DeploymentMode::Standalone | DeploymentMode::Sentinel => PromotionMode::Sentinel,
            DeploymentMode::Cluster => PromotionMode::Cluster,
        };
        promotion_bar(server, mode).is_none()
    }

    pub(super) fn promotion_mode(&self) -> PromotionMode {
        match self.mode {
            DeploymentMode::Standalone => PromotionMode::Manual,
            DeploymentMode::Sentinel => PromotionMode::Sentinel,
            DeploymentMode::Cluster => PromotionMode::Cluster,
        }
    }

    /// Returns a defect for each setting that makes some server unfit to take over, and notes the
    /// differences whose effect is unknown. The nodes must not have been rearranged yet.
    pub(crate) fn check_successors(
        &self,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> Vec<ImportWarning> {
        let names = self.named().collect_vec();
        let processes = names.iter().map(|(name, settings)| (&**name, *settings));
        let mut processes = processes.collect_vec().into_iter();
        let shards = self.nodes.chunk_by(|_, next| next.replica_of.is_some());
        let shards = shards
            .map(|shard| processes.by_ref().take(shard.len()).collect_vec())
            .collect_vec();
        let sentinels = [processes.collect_vec()];

        let mut warnings = Vec::new();
        for setting in KnownSetting::harmful(self.promotion_mode()) {
            if LOGIN_SETTINGS.contains(&setting.name) || options.overrides_key(setting.name) {
                continue;
            }
            let is_of_sentinel = setting.name.starts_with("sentinel ");
            let groups = if is_of_sentinel {
                &sentinels[..]
            } else {
                &shards[..]
            };
            let mut groups = groups.iter();
            warnings.extend(groups.find_map(|group| self.find_unfit(setting, group, notes)));
        }

        for shard in &shards {
            note_undecided_settings(shard, notes);
        }
        warnings.extend(shards.iter().find_map(|shard| check_memory_limits(shard)));
        warnings
    }

    /// Reports the processes of `group` that `setting` makes unfit. The first one is the primary.
    fn find_unfit(
        &self,
        setting: &'static KnownSetting,
        group: &[NamedSettings<'_>],
        notes: &mut ImportNotes,
    ) -> Option<ImportWarning> {
        let rule = setting.unfit()?;
        let reference = match rule {
            // `warnings` reports a shard that such values leave without a successor.
            UnfitValue::Barred(_) => return None,
            // The primary is a replica after a failover. If all servers agree, that is a choice.
            UnfitValue::Exactly(value) => group
                .iter()
                .find(|(_, server)| setting.value_on(*server) != value)?,
            UnfitValue::Weaker(_)
            | UnfitValue::Lower
            | UnfitValue::Fewer
            | UnfitValue::Different => group.first()?,
        };
        let harms_replica = setting.harms_any_replica || matches!(rule, UnfitValue::Exactly(_));

        let (other, _) = *reference;
        let mut unfit = Vec::new();
        for &(name, server) in group {
            let Some(difference) = compare(setting, (name, server), *reference) else {
                continue;
            };
            if name == other || !(harms_replica || self.may_promote(server)) {
                continue;
            }
            match difference {
                SettingDifference::Unfit(evidence) => unfit.push((name, evidence)),
                SettingDifference::Unknown => note_unknown(setting.name, [other, name], notes),
            }
        }

        let (first, evidence) = unfit.first()?;
        let servers = unfit.iter().map(|(name, _)| name).join(" and ");
        // A server that starts with a new, empty AOF ignores its snapshot (`loadDataFromDisk`).
        let order = if setting.name == "appendonly" {
            ", with CONFIG SET before you edit any file"
        } else {
            ""
        };
        let text = format!("{evidence}. {}", setting.harm);
        let mut warning = ImportWarning::of_defect(DefectKind::UnfitSuccessor, text);
        warning.copy_advice = Some(format!("Give {servers} the setting of {other}{order}."));
        Some(warning.about(first).about(other).of_setting(setting.name))
    }
}

/// Notes each setting with an unknown effect in which the servers of `shard` differ. One that the
/// table does not have at all is an unknown wherever it occurs.
fn note_undecided_settings(shard: &[NamedSettings<'_>], notes: &mut ImportNotes) {
    let names = shard.iter().flat_map(|(_, server)| server.network.names());
    for name in names.unique() {
        let known = KnownSetting::find(name);
        let Some(setting) = known.filter(|known| known.verdict == DifferenceVerdict::Unknown)
        else {
            continue;
        };

        let value = |server: &ImportedSettings| {
            setting.normalize(server.value(name).as_deref().unwrap_or(setting.default))
        };
        let shown = shard.iter().filter(|(_, own)| !is_unreported(name, own));
        let distinct = shown.unique_by(|(_, server)| value(server));
        if let Some(servers) = distinct.map(|(server, _)| *server).next_array() {
            note_unknown(name, servers, notes);
        }
    }
}

fn note_unknown(setting: &str, [one, other]: [&str; 2], notes: &mut ImportNotes) {
    if !notes.is_ignored(setting) {
        notes.unknown(format!(
            "{one} and {other} differ in `{setting}`, and the inputs do not show whether clients \
             notice that after a failover. Give them the same value, or pass --ignore {setting}."
        ));
    }
}

/// Reports a server of `shard` whose container has too little memory for the data that it may hold.
fn check_memory_limits(shard: &[NamedSettings<'_>]) -> Option<ImportWarning> {
    let limit_of = |server: &ImportedSettings| server.container.as_ref()?.memory_limit;
    let maxmemory_of = |server: &ImportedSettings| {
        let size = parse_bytes(&server.value("maxmemory")?);
        size.filter(|size| *size > 0)
    };

    let &(primary_name, primary) = shard.first()?;
    shard.iter().find_map(|&(name, server)| {
        let limit = limit_of(server)?;
        let need = match maxmemory_of(server).or(maxmemory_of(primary)) {
            Some(size) if size >= limit => format!("a `maxmemory` of {} MiB", size >> 20),
            None if limit_of(primary)? > limit => {
                format!("no `maxmemory`, and more memory on {primary_name}")
            }
            Some(_) | None => return None,
        };
        let text = format!(
            "The container of {name} has a memory limit of {} MiB. With {need}, the kernel kills \
             the server before it evicts keys or refuses writes. Set `maxmemory` well below \
             the limit, because it counts neither a fork nor the buffers of replication.",
            limit >> 20
        );
        let warning = ImportWarning::of_defect(DefectKind::MemoryLimit, text);
        Some(warning.about(name).of_setting("maxmemory"))
    })
}
