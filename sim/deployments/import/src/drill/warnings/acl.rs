//! Evaluates an ACL user's rules, and compares them with those of another.

use std::collections::BTreeSet;

use rebound_sim::scenario::sha256;

use crate::files::containers::compile_glob;
use crate::source::is_listed;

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

/// The rules for keys, channels or commands (`ACLSetSelector`, 8.0.1, acl.c).
struct PermissionKind {
    /// The characters with which such a rule begins.
    signs: &'static [char],
    /// The rules that grant everything.
    all: [&'static str; 2],
    /// The rules that revoke everything, besides `reset`.
    none: &'static [&'static str],
}

const PERMISSION_KINDS: [PermissionKind; 3] = [
    PermissionKind {
        signs: &['~', '%'],
        all: ["~*", "allkeys"],
        none: &["resetkeys"],
    },
    PermissionKind {
        signs: &['&'],
        all: ["&*", "allchannels"],
        none: &["resetchannels"],
    },
    PermissionKind {
        signs: &['+', '-'],
        all: ["+@all", "allcommands"],
        none: &["-@all", "nocommands"],
    },
];

impl PermissionKind {
    /// Returns the rules of this kind that are in force in `selector`, as a server writes them.
    fn rules_of(&self, selector: &AclUser) -> Vec<String> {
        let mut rules = Vec::new();
        for rule in &selector.0 {
            let word = rule.to_ascii_lowercase();
            if word == "reset" || self.none.contains(&&*word) {
                rules.clear();
            } else if self.all.contains(&&*word) {
                rules = vec![self.all[0].to_owned()];
            } else if rule.starts_with(self.signs) {
                // Unlike the name of a command, a pattern is case-sensitive.
                let is_command = rule.starts_with(['+', '-']);
                rules.push(if is_command {
                    word
                } else {
                    rule.replace("%RW~", "~")
                });
            }
        }
        rules
    }

    /// Returns whether the rules prove that the selector `own` allows all that `wanted` does.
    fn is_covered(&self, own: &AclUser, wanted: &AclUser) -> bool {
        let own = self.rules_of(own);
        let wanted = self.rules_of(wanted);
        let is_denial = |rule: &&String| rule.starts_with('-');
        let has_all = own.first().is_some_and(|rule| rule == self.all[0]);

        // No later rule undoes the last denials.
        let last_denials: Vec<_> = wanted.iter().rev().take_while(is_denial).collect();
        let mut denials = own.iter().filter(is_denial);
        let mut grants = wanted.iter().filter(|rule| !is_denial(rule));
        let has_grants = has_all || grants.all(|rule| own.contains(rule));
        own == wanted || (has_grants && denials.all(|rule| last_denials.contains(&rule)))
    }
}

/// The rules of a user.
pub(crate) struct AclUser(pub Vec<String>);

impl AclUser {
    /// Returns the default user of a server that has no line for it.
    pub(crate) fn default_with(requirepass: Option<&str>) -> AclUser {
        let password = requirepass.map_or("nopass".to_owned(), |text| format!(">{text}"));
        AclUser(
            ["on", &password, "~*", "&*", "+@all"]
                .map(str::to_owned)
                .to_vec(),
        )
    }

    /// Returns the names of its roles (`ACLSetUserRoles`, 9.2.2, acl.c:669).
    pub(crate) fn role_names(&self) -> Vec<&str> {
        let mut rules = self.0.iter();
        let last = rules.rfind(|rule| is_listed(rule, "role=* resetroles reset"));
        let names = last.and_then(|rule| rule.strip_prefix("role="));
        names.into_iter().flat_map(|list| list.split(',')).collect()
    }

    /// Returns the user with the permissions of its roles, which count as further selectors. Of
    /// several definitions of a role, the first counts.
    pub(crate) fn with_roles(&self, roles: &[(String, Vec<String>)]) -> AclUser {
        let mut rules = self.0.clone();
        for name in self.role_names() {
            let Some((_, role)) = roles.iter().find(|(defined, _)| defined == name) else {
                continue;
            };
            for selector in AclUser(role.clone()).selectors() {
                rules.push(format!("({})", selector.0.join(" ")));
            }
        }
        AclUser(rules)
    }

    /// Returns whether it is certain to be allowed everything that `other` is.
    pub(crate) fn has_permissions_of(&self, other: &AclUser) -> bool {
        let covers = |own: &AclUser, wanted: &AclUser| {
            let mut kinds = PERMISSION_KINDS.iter();
            let has_databases = own.databases().is_none() || own.databases() == wanted.databases();
            has_databases && kinds.all(|kind| kind.is_covered(own, wanted))
        };
        let selectors = self.selectors();
        let is_covered = |wanted: &AclUser| selectors.iter().any(|own| covers(own, wanted));
        other.selectors().iter().all(is_covered)
    }

    /// Returns the rule that limits it to some databases.
    fn databases(&self) -> Option<&String> {
        let mut rules = self.0.iter();
        let last = rules.rfind(|rule| is_listed(rule, "db=* alldbs resetdbs"));
        last.filter(|rule| *rule != "alldbs")
    }

    /// Returns whether every login that succeeds as `other` succeeds as this user.
    pub(crate) fn accepts_logins_of(&self, other: &AclUser) -> bool {
        let has_passwords = other.password_hashes().is_subset(&self.password_hashes());
        !self.needs_password() || (other.needs_password() && has_passwords)
    }

    fn password_hashes(&self) -> BTreeSet<String> {
        let mut hashes = BTreeSet::new();
        for rule in &self.0 {
            match rule.split_at_checked(1) {
                Some((">", password)) => _ = hashes.insert(sha256(password)),
                Some(("#", hash)) => _ = hashes.insert(hash.to_owned()),
                Some(("<", password)) => _ = hashes.remove(&sha256(password)),
                Some(("!", hash)) => _ = hashes.remove(hash),
                _ if is_listed(rule, "nopass resetpass reset") => hashes.clear(),
                _ => {}
            }
        }
        hashes
    }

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
            (rule.starts_with(['>', '#']) || matches!(rule, "nopass" | "resetpass"))
                .then_some(rule == "nopass")
        })
    }

    pub(crate) fn has_password(&self, password: &str) -> bool {
        self.password_hashes().contains(&sha256(password))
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
