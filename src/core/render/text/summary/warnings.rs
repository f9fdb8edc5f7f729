//! Warnings about valid scenarios that probably do not simulate what their author meant.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_sim::client::{ClientLibraryPreset, preset};
use rebound_sim::results::{CheckId, ClientGroupReport, RunReport, WriteCounts};
use rebound_sim::scenario::{Action, ClientGroup, Plan};
use rebound_sim::scenario::{ScenarioOverride, default_preset};
use rebound_sim::valkey::{
    Behaviour, Command, RuleMoment, is_newer_than_model, nearest_version, substitution_warning,
};
use rebound_stored::migrations::library_names::{former_meaning, library_of};
use rebound_view::join_names;

use crate::render::text::format::count;
use crate::render::text::programs;
use crate::render::text::summary::model_limits;

/// The versions that a command simulates.
#[derive(Copy, Clone)]
pub struct SimulatedVersions<'a> {
    /// The behaviours that the runs use.
    pub simulated: &'a [&'static Behaviour],
    /// Their names on the command line. Empty if the scenario chose the behaviour.
    pub requested: &'a [String],
}

/// Returns the warnings about a run. `requested` is the behaviour that the command line named.
pub fn of_run(case: &RunSpec, requested: Option<&String>, report: &RunReport) -> Vec<String> {
    let versions = SimulatedVersions {
        simulated: &[case.version],
        requested: requested.map_or(&[], std::slice::from_ref),
    };
    let mut all = of_scenario(&case.plan, versions);
    all.extend(of_result(&case.plan, &report.groups, &report.writes));
    all.extend(suspected_access_setting(&case.plan, report));
    all
}

/// Names an access setting that may be why real servers did not recover.
fn suspected_access_setting(plan: &Plan, report: &RunReport) -> Option<String> {
    report.real_servers.as_ref()?;
    let setting = plan.access_restriction()?;
    let checks = [CheckId::NoPrimary, CheckId::OrphanedReplica];
    let did_not_recover = report
        .findings
        .iter()
        .any(|finding| checks.contains(&finding.check));
    did_not_recover.then(|| format!("Check whether this setting hinders the recovery: {setting}."))
}

/// Returns the warnings that follow from the scenario and its programs.
pub fn of_scenario(plan: &Plan, versions: SimulatedVersions<'_>) -> Vec<String> {
    let mut warnings: Vec<_> = proposal(plan).into_iter().collect();
    warnings.extend(model_limits::warning(plan, versions.simulated));
    warnings.extend(ignored_sentinels(plan));
    warnings.extend(ignored_redirects(plan));
    warnings.extend(programs::warnings(&plan.program_reports()));
    // Real servers have their own versions, whatever the scenario names.
    if versions
        .simulated
        .iter()
        .all(|version| version.binaries().is_some())
    {
        return warnings;
    }
    warnings.extend(substituted_versions(plan, versions));
    warnings
}

/// Says that the scenario's stated rule is a proposal, if it has one.
pub fn proposal(plan: &Plan) -> Option<String> {
    let mut warning = "A stated rule is a proposal: it runs only on the model, and was not \
                       compared with a real server."
        .to_owned();
    if plan.stated_rule()?.covers(RuleMoment::Target) {
        warning += " With a case for `target`, the old primary also announces the failover, which \
                    changes its timing.";
    }
    Some(warning)
}

/// Returns a warning for each preset whose unverified values may have shaped the result.
pub fn of_result(plan: &Plan, groups: &[ClientGroupReport], writes: &WriteCounts) -> Vec<String> {
    let mut warnings: Vec<String> = Vec::new();
    for (index, report) in groups.iter().enumerate() {
        let Some(preset) = preset_of(plan, index) else {
            continue;
        };
        if preset.lacks_comparison() {
            warnings.push(format!(
                "The model of \"{}\" was never compared with its running library.",
                preset.name
            ));
        }

        let library = plan.library_of(index);
        let is_overridden = |name: &str| library.is_some_and(|library| library.sets(name));
        let used = used_parameters(plan, report, writes);
        let mut names = preset.not_looked_up();
        names.retain(|name| used.contains(&name.as_str()) && !is_overridden(name));
        let warning = format!(
            "The result may depend on {} of \"{preset}\" that nobody looked up in the \
             library: {}. Compare `rebound libraries {preset}` with your client, and override them \
             in \"library\".",
            count(names.len() as u64, "value"),
            names.join(", "),
            preset = preset.name,
        );
        warnings.extend((!names.is_empty()).then_some(warning));
    }
    warnings.into_iter().unique().collect()
}

/// Returns the preset of a simulated group of clients.
fn preset_of(plan: &Plan, group: usize) -> Option<&'static ClientLibraryPreset> {
    let default = default_preset(&plan.document, &plan.modelled_groups().get(group)?.name);
    preset(
        plan.library_of(group)
            .map_or(default, |library| &library.preset),
    )
}

fn ignored_sentinels(plan: &Plan) -> impl Iterator<Item = String> {
    // A client that connects to a name follows a failover if the scenario moves the name.
    let starts_at_node = |group: &ClientGroup| {
        group
            .start
            .iter()
            .all(|address| plan.addresses.node(*address).is_some())
    };
    let groups = plan.groups.iter().enumerate();
    let ignoring = groups.filter_map(move |(index, group)| {
        if plan.sentinel.is_none() || group.policy.sentinel.is_some() || !starts_at_node(group) {
            return None;
        }
        Some((preset_of(plan, index)?.name, format!("\"{}\"", group.name)))
    });

    let mut by_preset: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, group) in ignoring {
        by_preset.entry(name).or_default().push(group);
    }
    by_preset.into_iter().map(|(name, groups)| {
        let fix =
            preset(&format!("{name}-sentinel")).map_or("sentinel-aware", |preset| preset.name);
        format!(
            "The clients {} use the library \"{name}\", which never asks the Sentinels for the \
             primary. If your application does, set \"library\": \"{fix}\".",
            join_names(&groups)
        )
    })
}

/// Warns of each library whose name stood for a client with redirects in format 1. A scenario that
/// states its format, or sets the library on the command line, is known to mean today's.
fn ignored_redirects(plan: &Plan) -> Vec<String> {
    let sets_library = |change: &ScenarioOverride| matches!(change.key(), "library" | "preset");
    if plan.document.format.is_some() || plan.overrides.iter().any(sets_library) {
        return Vec::new();
    }

    let groups = plan.modelled_groups().iter().enumerate();
    let warnings = groups.filter_map(|(index, group)| {
        let name = library_of(&plan.written["clients"][index])?;
        let former = former_meaning(name)?;
        let has_lost_redirects = preset(former)?.policy().capa && !group.policy.capa;
        has_lost_redirects.then(|| {
            format!(
                "The library \"{name}\" follows no redirect. In earlier releases that name meant \
                 \"{former}\", which does. State \"format\": 2 to confirm."
            )
        })
    });
    warnings.unique().collect()
}

fn major_version(version: &str) -> Option<u32> {
    version_number(version).split('.').next()?.parse().ok()
}

/// Returns a version's name without the product.
fn version_number(version: &str) -> &str {
    version.strip_prefix("redis-").unwrap_or(version)
}

/// Returns a warning if `name` is a release that is newer than the model.
pub(crate) fn newer_release_warning(name: &str) -> Option<String> {
    if !is_newer_than_model(name) {
        return None;
    }
    let nearest = nearest_version(name)?;
    Some(substitution_warning(name, nearest))
}

/// Warns of each version that the user named, if the model runs another version in its place.
fn substituted_versions(plan: &Plan, versions: SimulatedVersions<'_>) -> Vec<String> {
    // The scenario's version counts only if the command line has not replaced it.
    let uses_scenario_version =
        versions.requested.is_empty() && versions.simulated == [plan.version];
    let of_scenario = if uses_scenario_version {
        plan.document.version_name()
    } else {
        None
    };
    let nodes = plan.document.nodes.iter();
    let of_nodes = nodes.filter_map(|node| Some(node.version.as_ref()?.as_str()));
    let requested = versions.requested.iter().map(|name| name.trim());

    let mut warnings = Vec::new();
    for name in requested.chain(of_scenario).chain(of_nodes) {
        // Strip any remedies, as in `8.0.1+target-holds`, and any injected defect after ` but `.
        let version = name.split('+').next().unwrap_or(name);
        let version = version.split(" but ").next().unwrap_or(version);
        if let Some(warning) = newer_release_warning(version) {
            // The command line's versions have had their warning when they were read.
            if !versions.requested.iter().any(|given| given.trim() == name) {
                warnings.push(warning);
            }
            continue;
        }

        let canonical = rebound_sim::valkey::canonical_version(version);
        let version = canonical.as_deref().unwrap_or(version);
        let Some(simulated) =
            Behaviour::named(version).map(|behaviour| behaviour.plain_release().name)
        else {
            continue;
        };

        // `8.1` stands for all of its patch releases, and `7.2` asks for no particular one.
        let contains = |series: &str, release: &str| {
            let patch = version_number(release).strip_prefix(version_number(series));
            patch.is_some_and(|patch| patch.is_empty() || patch.starts_with('.'))
        };
        if major_version(version).is_none()
            || contains(simulated, version)
            || contains(version, simulated)
        {
            continue;
        }

        let warning = format!(
            "Version {version} is simulated as {simulated}, so differences between them are not \
             modelled. Name \"{simulated}\" to confirm; `rebound versions` lists all versions."
        );
        warnings.push(warning);
    }
    warnings.into_iter().unique().collect()
}

/// Returns the policy parameters that decide how a client handles what this group experienced.
fn used_parameters(
    plan: &Plan,
    group: &ClientGroupReport,
    writes: &WriteCounts,
) -> Vec<&'static str> {
    const RECONNECTING: &[&str] = &["on_disconnect", "dial_attempts", "dial_backoff"];
    let mut used = Vec::new();
    for code in group.errors.keys() {
        used.extend_from_slice(match code.as_str() {
            "READONLY" => &["on_readonly"],
            "NOREPLICAS" => &["on_noreplicas"],
            "LOADING" => &["on_loading", "on_transient"],
            "MASTERDOWN" => &["on_masterdown", "on_transient"],
            "UNBLOCKED" => &["on_transient"],
            "CLUSTERDOWN" => &["cluster.on_clusterdown"],
            "TRYAGAIN" => &["cluster.on_tryagain", "on_tryagain"],
            "REDIRECT" => &["max_redirects", "redirect_deadline"],
            "TIMEOUT" => &["command_timeout", "on_timeout", "timeout_resends"],
            "DISCONNECTED" => &["on_disconnect", "timeout_resends"],
            "UNREACHABLE" => &["dial_attempts", "dial_timeout", "unsent_timeout"],
            _ => &[],
        });
    }

    let had_outage = group.reads.clients_with_outage + group.writes.clients_with_outage > 0;
    if had_outage && writes.duplicated > 0 {
        used.extend(["on_timeout", "timeout_resends"]);
    }
    if had_outage && ends_connections(plan) {
        used.extend(RECONNECTING);
    }
    used
}

/// Returns whether the scenario stops a server or resets connections.
fn ends_connections(plan: &Plan) -> bool {
    plan.actions().any(|action| {
        let mut commands = action.commands().iter();
        matches!(
            action,
            Action::Crash(..) | Action::HostDown(..) | Action::Reset(_)
        ) || commands.any(|command| matches!(command, Command::Shutdown(_)))
    })
}
