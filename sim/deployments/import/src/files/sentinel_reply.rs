//! The instances in a reply to `SENTINEL MASTERS`, `MASTER`, `REPLICAS` or `SENTINELS`.

use rebound_sim::scenario::is_sentinel_setting;

use crate::directive::ConfigDirective;
use crate::process::ProcessConfig;
use crate::source::InputPlace;

/// The fields of a primary, a replica or a Sentinel. The first is its name.
pub struct SentinelReplyEntry(Vec<ConfigDirective>);

impl SentinelReplyEntry {
    /// Splits the pairs of a reply into its instances.
    pub fn split(pairs: &[ConfigDirective]) -> impl Iterator<Item = SentinelReplyEntry> {
        pairs
            .chunk_by(|_, next| next.name != "name")
            .map(|fields| SentinelReplyEntry(fields.to_vec()))
    }

    pub fn place(&self) -> &InputPlace {
        &self.0[0].place
    }

    /// Returns the field with the current name `name`.
    pub fn field(&self, name: &str) -> Option<&ConfigDirective> {
        self.0.iter().find(|field| field.is(name))
    }

    /// Returns the value of a field, which is empty if the field is missing.
    pub fn get(&self, name: &str) -> &str {
        self.field(name).map_or("", |field| &field.arguments[0])
    }

    pub(crate) fn has_flag(&self, flag: &str) -> bool {
        self.get("flags").split(',').any(|own| own == flag)
    }

    pub fn is_primary(&self) -> bool {
        self.has_flag("master") || self.field("quorum").is_some()
    }

    pub(crate) fn is_replica(&self) -> bool {
        self.has_flag("slave")
            || self
                .field("primary-host")
                .or(self.field("replica-priority"))
                .is_some()
    }

    pub(crate) fn is_sentinel(&self) -> bool {
        self.has_flag("sentinel") || self.field("last-hello-message").is_some()
    }

    /// Returns the `sentinel.conf` that gives a primary these fields.
    pub(crate) fn to_config(&self) -> ProcessConfig {
        let [name, ip, port, quorum] = ["name", "ip", "port", "quorum"].map(|key| self.get(key));
        let monitor = ConfigDirective::new(
            self.place(),
            "sentinel",
            &["monitor", name, ip, port, quorum],
        );
        let settings = self
            .0
            .iter()
            .filter(|field| is_sentinel_setting(&field.name) || field.name.ends_with("-script"));
        let settings = settings.map(|field| {
            ConfigDirective::new(
                &field.place,
                "sentinel",
                &[&field.name, name, &field.value()],
            )
        });
        let directives = [monitor].into_iter().chain(settings).collect();
        ProcessConfig::of_reply(self.place(), directives)
    }
}
