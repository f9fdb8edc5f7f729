//! Evaluates an ACL user's rules for the commands that a failover needs.

use crate::files::containers::compile_glob;

/// A command, or a subcommand such as `config|rewrite`, with its ACL categories.
pub(crate) type CategorisedCommand = (&'static str, &'static str);

const ADMIN: &str = "admin slow dangerous";

/// The commands that a replica sends to its primary.
pub(crate) const REPLICA_COMMANDS: &[CategorisedCommand] = &[("psync", ADMIN), ("replconf", ADMIN)];

/// The commands that a Sentinel sends to servers. Some versions send `REPLICAOF` for `SLAVEOF`.
pub(crate) const SENTINEL_COMMANDS: &[CategorisedCommand] = &[
    ("ping", "fast connection"),
    ("info", "slow dangerous"),
    ("subscribe", "pubsub slow"),
    ("publish", "pubsub fast"),
    ("multi", "fast transaction"),
    ("slaveof", ADMIN),
    ("config|rewrite", ADMIN),
    ("client|kill", "admin slow dangerous connection"),
    ("exec", "slow transaction"),
];

/// The rules of a user, whose passwords are masked and so never hashed.
pub(crate) struct AclUser(pub Vec<String>);

impl AclUser {
    /// Returns the root permissions, and then each selector. A command needs the consent of only one.
    fn selectors(&self) -> Vec<AclUser> {
        let mut all = vec![AclUser(Vec::new())];
        let mut is_inside = false;

        for rule in &self.0 {
            // A selector stands in parentheses, and may span several words.
            if rule.starts_with('(') {
                all.push(AclUser(Vec::new()));
                is_inside = true;
            }

            if is_inside {
                is_inside = !rule.ends_with(')');
                let last = all.len() - 1;
                all[last]
                    .0
                    .extend(rule.trim_matches(['(', ')']).split(' ').map(str::to_owned));
            } else {
                if matches!(&*rule.to_ascii_lowercase(), "reset" | "clearselectors") {
                    all.truncate(1);
                }
                all[0].0.push(rule.clone());
            }
        }
        all
    }

    /// Returns the decision of the last rule that makes one.
    fn decide(&self, decision: impl Fn(&str) -> Option<bool>) -> bool {
        let mut rules = self.0.iter().rev().map(|rule| {
            if rule.starts_with('&') {
                rule.clone()
            } else {
                rule.to_ascii_lowercase()
            }
        });
        rules
            .find_map(|rule| {
                if rule == "reset" {
                    Some(false)
                } else {
                    decision(&rule)
                }
            })
            .unwrap_or(false)
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.decide(|rule| matches!(rule, "on" | "off").then_some(rule == "on"))
    }

    /// Returns whether a Sentinel with this user would find its peers and see a healthy primary.
    pub(crate) fn may_monitor(&self) -> bool {
        let mut commands = SENTINEL_COMMANDS
            .iter()
            .take_while(|(name, _)| *name != "multi");
        self.is_enabled() && commands.all(|command| self.may_run(*command))
    }

    pub(crate) fn needs_password(&self) -> bool {
        !self.decide(|rule| {
            (rule.starts_with('>') || matches!(rule, "nopass" | "resetpass"))
                .then_some(rule == "nopass")
        })
    }

    pub(crate) fn has_password(&self, password: &str) -> bool {
        self.decide(|rule| {
            (rule == "resetpass" || rule.strip_prefix(['>', '<']) == Some(password))
                .then(|| rule.starts_with('>'))
        })
    }

    pub(crate) fn may_run(&self, command: CategorisedCommand) -> bool {
        self.selectors()
            .iter()
            .any(|selector| selector.grants(command))
    }

    fn grants(&self, (command, categories): CategorisedCommand) -> bool {
        self.decide(|rule| {
            let Some(subject) = rule.strip_prefix(['+', '-']) else {
                return matches!(rule, "allcommands" | "nocommands")
                    .then_some(rule == "allcommands");
            };
            let applies = match subject.strip_prefix('@') {
                Some(category) => {
                    category == "all" || categories.split(' ').any(|name| name == category)
                }
                None => subject == command || command.split('|').next() == Some(subject),
            };
            applies.then(|| rule.starts_with('+'))
        })
    }

    /// Returns whether a rule grants the channel through which Sentinels find each other.
    pub(crate) fn may_use_hello_channel(&self) -> bool {
        let matches = |glob: &str| {
            compile_glob(glob).is_some_and(|pattern| pattern.is_match("__sentinel__:hello"))
        };
        let grants =
            |rule: &str| rule == "allchannels" || rule.strip_prefix('&').is_some_and(matches);
        self.selectors().iter().any(|selector| {
            selector.decide(|rule| (grants(rule) || rule == "resetchannels").then(|| grants(rule)))
        })
    }
}
