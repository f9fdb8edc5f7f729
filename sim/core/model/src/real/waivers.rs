//! The settings under which a correct server gives up a guarantee.

use rebound_scenario::scenario::{Plan, RawCommand, setting_name};

/// A guarantee that depends on settings.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WaivableGuarantee {
    /// A replica's data change only through the replication stream.
    ReplicaFollowsPrimary,
    /// A key stays until it expires or a command removes it.
    KeysStay,
}

impl WaivableGuarantee {
    /// Returns the settings that the guarantee needs, each with its only safe value.
    fn required_settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            WaivableGuarantee::ReplicaFollowsPrimary => &[
                ("replica-read-only", "yes"),
                ("replica-ignore-maxmemory", "yes"),
            ],
            WaivableGuarantee::KeysStay => &[("maxmemory-policy", "noeviction")],
        }
    }

    /// Returns whether a `server_config` or a `send` step of `plan` waives the guarantee, at any
    /// node and any time.
    pub fn is_waived_in(self, plan: &Plan) -> bool {
        let initial = plan.real.node_settings.iter().flatten();
        let initial = initial.map(|(name, value)| (name.as_str(), value.as_str()));
        let mut settings = initial.chain(plan.real.commands.iter().flat_map(changed_settings));
        settings.any(|(name, value)| {
            let name = setting_name(name);
            let value = value.trim_matches(['"', '\'', ' ']);
            let mut required = self.required_settings().iter();
            required.any(|(setting, safe)| *setting == name && !value.eq_ignore_ascii_case(safe))
        })
    }
}

/// Returns the names and values of a `CONFIG SET`, and nothing for another command.
fn changed_settings(command: &RawCommand) -> impl Iterator<Item = (&str, &str)> {
    let subcommand = command.argument(1).unwrap_or_default();
    let is_config_set = command.is("CONFIG") && subcommand.eq_ignore_ascii_case("SET");
    let end = if is_config_set {
        command.arguments.len()
    } else {
        0
    };
    (2..end)
        .step_by(2)
        .filter_map(|index| command.argument(index).zip(command.argument(index + 1)))
}

#[cfg(test)]
mod tests {
    use rebound_scenario::scenario::parse;

    use super::WaivableGuarantee::{KeysStay, ReplicaFollowsPrimary};

    #[test]
    fn only_an_unsafe_value_of_its_own_settings_waives_a_guarantee() {
        for (settings, command, expected) in [
            (
                r#""maxmemory-policy": "noeviction""#,
                "ECHO replica-read-only no",
                [false, false],
            ),
            (
                r#""maxmemory-policy": "allkeys-lru""#,
                "PING",
                [true, false],
            ),
            (r#""slave-read-only": false"#, "PING", [false, true]),
            (
                "",
                "config set hz 5 replica-ignore-maxmemory NO",
                [false, true],
            ),
        ] {
            let text = format!(
                r#"{{"name": "s", "nodes": [{{"name": "a"}}], "server_config": {{{settings}}},
                "timeline": [{{"at": "1s", "do": {{"send": {{"node": "a", "run": ["{command}"]}}}}}}]}}"#
            );
            let plan = parse(&text, "s.json").unwrap();
            let waived =
                [KeysStay, ReplicaFollowsPrimary].map(|guarantee| guarantee.is_waived_in(&plan));
            assert_eq!(waived, expected, "{text}");
        }
    }
}
