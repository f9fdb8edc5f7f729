//! Identifies the simulated server versions that have not been validated against real servers.

use super::Plan;
use rebound_server::valkey::{Base, Behaviour};

impl Plan {
    /// Names the first version of a run whose rules were never compared with real servers in this
    /// mode, such as `clusters of 7.2.7`. The server model's page has the status of each rule.
    pub fn not_compared(&self, version: &Behaviour) -> Option<String> {
        if version.binaries().is_some() {
            return None;
        }

        let mut versions = self
            .nodes
            .iter()
            .map(|node| node.version.unwrap_or(version));
        let unvalidated = |version: &&Behaviour| match version.base {
            Base::Redis8_0 => true,
            Base::V7_2_7 | Base::V8_1_1 => self.cluster.is_some(),
            Base::V6_2_7
            | Base::V6_2
            | Base::V7_0
            | Base::V8_0_0Rc1
            | Base::V8_0_1
            | Base::V8_0_9
            | Base::V8_1
            | Base::V9_0
            | Base::V9_1
            | Base::V9_2
            | Base::Redis7_4
            | Base::Redis8_6
            | Base::Redis8_8 => false,
        };

        versions.find(unvalidated).map(|version| {
            let clusters = match self.cluster {
                Some(_) => "clusters of ",
                None => "",
            };
            format!("{clusters}{}", version.plain_release().name)
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::parse;
    use rebound_server::valkey::Behaviour;

    fn status(rest: &str, version: &str) -> Option<String> {
        let text = format!(r#"{{"name": "one", "nodes": [{{"name": "a"}}] {rest}}}"#);
        let plan = parse(&text, "one.json").expect("a scenario");
        plan.not_compared(Behaviour::named(version).expect("a behaviour"))
    }

    #[test]
    fn validation_depends_on_version_and_mode() {
        assert_eq!(status("", "7.2.7"), None);
        assert_eq!(status("", "9.1"), None);
        assert_eq!(status("", "redis-8.0").as_deref(), Some("redis-8.0"));
        let cluster = r#", "cluster": {}"#;
        assert_eq!(status(cluster, "9.1"), None);
        assert_eq!(status(cluster, "6.2"), None);
        assert_eq!(
            status(cluster, "7.2.7").as_deref(),
            Some("clusters of 7.2.7")
        );
        assert_eq!(status(r#", "sentinel": {}"#, "9.1"), None);
    }

    #[test]
    fn a_single_node_of_another_version_counts() {
        let text = r#"{"name": "two", "nodes": [{"name": "a"},
            {"name": "b", "replica_of": "a", "version": "redis-8.0"}]}"#;
        let plan = parse(text, "two.json").expect("a scenario");
        let version = Behaviour::named("9.1").expect("a behaviour");
        assert_eq!(plan.not_compared(version).as_deref(), Some("redis-8.0"));
    }
}
