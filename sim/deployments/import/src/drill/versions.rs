//! The versions that the servers run before and after a drill.

use rebound_sim::valkey::{
    canonical_version, is_newer_than_model, nearest_version, substitution_warning, version_named,
};

use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::files::InfoOutput;
use crate::notes::ImportNotes;
use crate::options::{FailoverKind, ImportOptions};
use crate::variation::{AssumedSubject, Variation};

/// The last release that Redis and Valkey have in common.
const FORK: (u32, u32) = (7, 2);

/// The release that brought `CLIENT PAUSE WRITE` and `FAILOVER`, on which the steps rely.
const OLDEST_TESTED: (u32, u32) = (6, 2);

/// Returns the plain name of a version. If the model lacks it, this warns and returns the nearest.
pub(crate) fn modelled(text: &str, notes: &mut ImportNotes) -> Result<String, String> {
    let found = version_named(text);
    if found.is_ok() && !is_newer_than_model(text) {
        return Ok(canonical_version(text).unwrap_or_else(|| text.to_owned()));
    }

    let Some(nearest) = nearest_version(text) else {
        return found.map(|version| version.name.to_owned());
    };
    notes.warn(substitution_warning(text, nearest));
    if is_before(text, OLDEST_TESTED) {
        notes.warn(format!(
            "The printed steps and settings need Redis 6.2 or later. Upgrade from {text} first."
        ));
    }
    Ok(nearest.to_owned())
}

/// Returns the version of a container's image, if its tag has one.
pub(crate) fn of_image(
    settings: &ImportedSettings,
    notes: &mut ImportNotes,
) -> Result<Option<String>, String> {
    let tag = settings
        .container
        .as_ref()
        .and_then(|facts| facts.version.as_deref());
    tag.map(|tag| modelled(tag, notes))
        .transpose()
        .map_err(|why| {
            format!(
                "{}: image: {why}; choose a version with --from",
                settings.place
            )
        })
}

/// Returns the version that `--from` or `INFO` gives to all servers.
pub(crate) fn stated(
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<Option<String>, String> {
    if let Some(text) = &options.from {
        return modelled(text, notes)
            .map(Some)
            .map_err(|why| format!("--from: {why}"));
    }
    let mut infos = deployment
        .server_infos
        .iter()
        .chain(&deployment.sentinel_infos);
    let version = infos
        .find_map(InfoOutput::version)
        .map(|text| modelled(&text, notes));
    version
        .transpose()
        .map_err(|why| format!("INFO: {why}; choose a version with --from"))
}

/// Returns the version of servers that do not show theirs.
pub(crate) fn assumed(drill: FailoverKind, notes: &mut ImportNotes) -> Result<String, String> {
    if drill.properties().upgrades {
        let message =
            "an upgrade needs the version that the servers run: pass --from, or the output of INFO";
        return Err(message.to_owned());
    }
    let latest = modelled("latest", notes)?;
    notes.assume_within(
        AssumedSubject::Version,
        [Variation::Version("7.2")],
        format!("The servers run Valkey {latest} (--from)."),
    );
    Ok(latest)
}

/// Returns the version that an upgrade installs in place of `running`.
/// Only the user can ask for another product or for a downgrade.
pub(crate) fn upgrade_target(
    running: &str,
    deployment: &ImportedDeployment,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<String, String> {
    let reported = deployment
        .server_infos
        .iter()
        .filter_map(InfoOutput::version);
    let images = deployment
        .servers()
        .filter_map(|server| server.container.as_ref()?.version.clone());
    let source = options.from.clone().or(reported.chain(images).next());
    // Valkey begins at 7.2, so an earlier version is one of Redis.
    let is_redis = source.is_some_and(|source| source.contains("redis"))
        || running.starts_with("redis")
        || is_before(running, FORK);

    let latest = if is_redis { "redis:latest" } else { "latest" };
    let to = modelled(options.to.as_deref().unwrap_or(latest), notes)
        .map_err(|why| format!("--to: {why}"))?;

    let release = |name: &str| -> Vec<u32> {
        name.split(['-', '.'])
            .flat_map(str::parse)
            .take(2)
            .collect()
    };
    let is_unwanted_downgrade = options.to.is_none() && release(running) > release(&to);
    if to == running || is_unwanted_downgrade {
        return Err(format!(
            "the servers already run {running}: pass another version with --to, or --drill rolling-restart"
        ));
    }
    Ok(to)
}

/// Returns whether `version`, such as `6.2.14` or `redis:6`, is older than a `release` of Redis up
/// to 7.2. A major version alone stands for its last release.
pub(crate) fn is_before(version: &str, release: (u32, u32)) -> bool {
    let parts = version.trim_start_matches("redis:").split(['.', '+']);
    let mut numbers = parts.map_while(|part| part.parse::<u32>().ok());
    numbers
        .next()
        .is_some_and(|major| (major, numbers.next().unwrap_or(u32::MAX)) < release)
}
