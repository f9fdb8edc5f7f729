//! The `platform` field of a scenario. `rebound-trial` has the facts about each service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use super::error::FieldError;
use super::format::ScenarioFile;

/// A managed service.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum ManagedService {
    /// Amazon ElastiCache.
    ElastiCache,
    /// Azure Cache for Redis.
    Azure,
    /// Google Cloud Memorystore.
    Memorystore,
}

impl ManagedService {
    pub fn all() -> impl Iterator<Item = ManagedService> {
        Self::VARIANTS.iter().copied()
    }

    /// Returns the value of `--platform`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the `dns.domain` of a drill on this service.
    pub(crate) fn domain(self) -> String {
        format!("{}.rebound", self.name())
    }
}

/// Returns the service of a scenario. Files of release `c058098` name it only by its domain.
pub(super) fn resolve(scenario: &ScenarioFile) -> Result<Option<ManagedService>, FieldError> {
    if scenario.platform.is_some() && scenario.sentinel.is_some() {
        let message = "a managed service has no Sentinels: remove \"platform\" or \"sentinel\"";
        return Err(FieldError::new("platform", message));
    }

    let domain = scenario.dns.as_ref().and_then(|dns| dns.domain.as_ref());
    let of_domain = ManagedService::all().find(|service| domain == Some(&service.domain()));
    Ok(scenario.platform.or(of_domain))
}
