//! Parsing of version names: a server version plus optional fixes (`BASE[+REMEDY…]`).
//!
//! Combinations are interned, so equal ones are the same `&'static Behaviour`.

use std::sync::Mutex;

use itertools::Itertools;

use super::base::Base;
use super::behaviour::Behaviour;
use super::defect::InjectedDefect;
use super::release::REDIS_PREFIX;
use super::remedy::{FailoverRemedySet, Remedy, RemedyTargetRule};
use super::rule::{WITH, mixed_version};
use super::spelling::{canonical_version, is_newer_than_model, nearest_version};
use super::stored_names::shipped_remedy;
use super::table::{releases, version_called, versions};
use crate::text::{hint, no_such, quoted};

/// An error in the name of a version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionNameError {
    /// The name, or its part before the first `+`, is not a known version.
    Unknown(String),
    /// There is no such remedy.
    UnknownRemedy(String),
    /// There is no such defect.
    UnknownDefect(String),
    /// A remedy is named twice.
    Twice(Remedy),
    /// Two remedies change the same rule.
    Contradiction(Remedy, Remedy),
    /// The version already includes the remedy.
    InBase(Remedy, Base),
    /// The requested remedy (first) changes the same rule as one that the version includes
    /// (second).
    ContradictsBase(Remedy, Remedy, Base),
    /// The remedy changes redirects, which the version does not have.
    NeedsCapa(Remedy, Base),
    /// The remedy needs `CLUSTER MIGRATESLOTS`, which the version does not have.
    NeedsMigrations(Remedy, Base),
}

/// Returns the remedy that `base` already includes for `axis`, the rule that a remedy changes.
const fn built_in(base: Base, axis: RemedyTargetRule) -> Option<Remedy> {
    match (base, axis) {
        // These versions have no `CLIENT CAPA redirect` or, like 8.0.0-rc1, predate its fixes.
        _ if !base.is_stable_valkey_after_fork() => None,
        // `Merged` is the fix for issue 821 that Valkey merged into 8.0.0-rc2 (PR 871).
        (_, RemedyTargetRule::WhileInProgress) => Some(Remedy::Merged),
        (Base::V9_0 | Base::V9_1 | Base::V9_2, RemedyTargetRule::BlockedClients) => {
            Some(Remedy::RedirectAtCompletion)
        }
        (_, _) => None,
    }
}

/// Adds `remedy` to `remedies`, if it is compatible with them and with `base`.
fn add_remedy(
    base: Base,
    remedies: FailoverRemedySet,
    remedy: Remedy,
) -> Result<FailoverRemedySet, VersionNameError> {
    if remedies.has(remedy) {
        return Err(VersionNameError::Twice(remedy));
    }
    if remedy.needs_capa() && !base.behaviour().capa {
        return Err(VersionNameError::NeedsCapa(remedy, base));
    }
    if remedy.needs_migrations() && !base.behaviour().cluster.atomic_slot_migration {
        return Err(VersionNameError::NeedsMigrations(remedy, base));
    }
    match built_in(base, remedy.axis()) {
        Some(there) if there == remedy => return Err(VersionNameError::InBase(remedy, base)),
        Some(there) => return Err(VersionNameError::ContradictsBase(remedy, there, base)),
        None => {}
    }
    match remedies.iter().find(|other| other.axis() == remedy.axis()) {
        Some(other) => Err(VersionNameError::Contradiction(other, remedy)),
        None => Ok(remedies.with(remedy)),
    }
}

/// The interned combinations that the table lacks.
static COMBINATIONS: Mutex<Vec<&'static Behaviour>> = Mutex::new(Vec::new());

/// Returns the unique version for a valid combination. `shipped` has the names of remedies that have
/// become changes of later releases, and that stored files can still name.
fn intern(
    release: &'static Behaviour,
    remedies: FailoverRemedySet,
    shipped: &[&str],
) -> &'static Behaviour {
    let is_match =
        |known: &&Behaviour| known.release == release.release && known.remedies == remedies;
    if shipped.is_empty()
        && let Some(named) = versions().iter().chain([release]).find(is_match)
    {
        return named;
    }

    let mut rules = remedies
        .iter()
        .fold(release.clone(), Behaviour::with_remedy);
    let mut names = vec![release.name];
    let mut summaries = vec![release.name];
    let mut sources = vec![release.source];
    for remedy in remedies.iter() {
        names.push(remedy.name());
        summaries.push(remedy.summary());
        sources.push(remedy.source());
    }
    names.extend(shipped);
    for change in shipped.iter().copied().filter_map(shipped_remedy) {
        (change.apply)(&mut rules);
        summaries.push(change.summary);
        sources.push(change.source);
    }

    // The list is only pushed to, so a panic cannot have left it inconsistent.
    let mut known = COMBINATIONS
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    let name = names.join("+");
    if let Some(found) = known.iter().find(|known| known.name == name) {
        return found;
    }

    // The leak is bounded, because each combination is created once.
    let behaviour: &'static Behaviour = Box::leak(Box::new(Behaviour {
        name: name.leak(),
        aliases: &[],
        summary: summaries.join("; ").leak(),
        source: sources.join("; ").leak(),
        ..rules
    }));
    known.push(behaviour);
    behaviour
}

/// Returns the release with a plain number such as `8.0.7`, `7.0` or `redis-8.0.3`.
fn release_numbered(number: &str) -> Option<&'static Behaviour> {
    let digits = number.strip_prefix(REDIS_PREFIX).unwrap_or(number);
    let is_candidate = |(_, count): &(&str, &str)| matches!(count.as_bytes(), [b'1'..=b'9']);
    let candidate = digits.split_once("-rc").filter(is_candidate);
    let digits = candidate.map_or(digits, |(digits, _)| digits);
    let is_plain = digits.chars().all(|c| c.is_ascii_digit() || c == '.');
    is_plain.then(|| Behaviour::of_server(number))?
}

impl Behaviour {
    /// Looks up a version. These forms are accepted:
    ///
    /// - a release such as `8.0.7`, a line such as `8.0` for its newest patch, or a proposed version;
    /// - another spelling of a version, such as `v8.0.2` or `latest` (see [`canonical_version`]);
    /// - a release that is newer than the model, which stands for the newest of its product;
    /// - one of those with remedies in any order: `8.0.1+target-holds+idempotent-promotion`;
    /// - a version with one rule of another: `8.0.0-rc1 with while_in_progress of 8.0.1`;
    /// - any of the above with a defect: `8.0.1 but pause-lifted-early`.
    ///
    /// All spellings of a combination return the same reference.
    ///
    /// # Errors
    /// Returns the invalid part of the name and the reason.
    pub fn find(name: &str) -> Result<&'static Behaviour, VersionNameError> {
        if let Some((valid, defect)) = name.split_once(InjectedDefect::BUT) {
            let valid = Behaviour::find(valid)?;
            let defect = InjectedDefect::named(defect)
                .ok_or_else(|| VersionNameError::UnknownDefect(defect.to_owned()))?;
            return Ok(valid.broken_by(defect).unwrap_or(valid));
        }
        let exactly = |name: &str| version_called(name).or_else(|| release_numbered(name));
        let nearest = |name: &str| {
            if is_newer_than_model(name) {
                exactly(nearest_version(name)?)
            } else {
                None
            }
        };
        let is = |name: &str| {
            let known = exactly(name).or_else(|| exactly(&canonical_version(name)?));
            known.or_else(|| nearest(name))
        };
        let registered = || super::binaries::registered_version(name);
        if let Some(known) = exactly(name).or_else(registered).or_else(|| is(name)) {
            return Ok(known);
        }
        if name.contains(WITH) {
            let unknown = || VersionNameError::Unknown(name.to_owned());
            return mixed_version(name).ok_or_else(unknown);
        }
        let mut parts = name.split('+');
        let head = parts.next().unwrap_or_default();
        let start = is(head).ok_or_else(|| VersionNameError::Unknown(head.to_owned()))?;
        let mut remedies = start.remedies;
        let mut shipped = Vec::new();
        for part in parts {
            if shipped_remedy(part).is_some() {
                shipped.push(part);
                continue;
            }
            let remedy = Remedy::ALL.into_iter().find(|r| r.name() == part);
            let remedy = remedy.ok_or_else(|| VersionNameError::UnknownRemedy(part.to_owned()))?;
            remedies = add_remedy(start.base, remedies, remedy)?;
        }
        shipped.sort_unstable();
        shipped.dedup();
        Ok(intern(start.plain_release(), remedies, &shipped))
    }

    /// Like [`find`](Self::find), but discards the error.
    pub fn named(name: &str) -> Option<&'static Behaviour> {
        Behaviour::find(name).ok()
    }

    /// Returns the remedies that can be added to this version.
    pub fn compatible_remedies(&self) -> Vec<Remedy> {
        let fits = |remedy: &Remedy| add_remedy(self.base, self.remedies, *remedy).is_ok();
        Remedy::ALL.into_iter().filter(fits).collect()
    }
}

/// Looks up a version by name, alias or combination.
///
/// # Errors
/// Returns a message that names the invalid part and the valid alternatives.
pub fn version_named(name: &str) -> Result<&'static Behaviour, String> {
    Behaviour::find(name).map_err(|error| {
        if name.contains('@') {
            super::binaries::binaries_missing(name)
        } else {
            describe_error(name, &error)
        }
    })
}

/// Looks up a defect by name.
///
/// # Errors
/// Returns a message with the nearest valid name.
pub fn defect_named(name: &str) -> Result<InjectedDefect, String> {
    InjectedDefect::named(name).ok_or_else(|| no_such_defect(name))
}

fn no_such_defect(name: &str) -> String {
    let names = InjectedDefect::ALL.map(InjectedDefect::name);
    no_such("defect", "defects", name, &names)
}

fn describe_error(name: &str, error: &VersionNameError) -> String {
    let quoted_name = quoted(name);
    let suggestion = suggest_remedies(name, error);

    match error {
        VersionNameError::Unknown(part) if part.contains(WITH) => format!(
            "no version {quoted_name}: expected two versions without remedies and a rule that \
             `rebound bisect` prints, as in \"8.0.0-rc1 with while_in_progress of 8.0.1\""
        ),
        VersionNameError::Unknown(part) => {
            let known = versions().iter().chain(releases());
            let names: Vec<&str> = known.map(|version| version.name).unique().collect();
            let mut problem = no_such("version", "versions", part, &names);
            if part != name {
                problem = format!("version {quoted_name}: {problem} before the remedies");
            }
            // The message omits a long list of names.
            problem + "; `rebound versions` lists them"
        }
        VersionNameError::UnknownRemedy(part) => {
            let names: Vec<&str> = Remedy::ALL.into_iter().map(Remedy::name).collect();
            let problem = no_such("remedy", "remedies", part, &names);
            format!("version {quoted_name}: {problem}")
        }
        VersionNameError::UnknownDefect(part) => {
            format!("version {quoted_name}: {}", no_such_defect(part))
        }
        VersionNameError::Twice(remedy) => {
            let remedy = remedy.name();
            format!(
                "version {quoted_name} names \"{remedy}\" twice (or its name already includes it): {suggestion}"
            )
        }
        VersionNameError::Contradiction(first, second) => format!(
            "version {quoted_name}: \"{}\" and \"{}\" both change {}: {suggestion}",
            first.name(),
            second.name(),
            first.axis().description()
        ),
        VersionNameError::InBase(remedy, base) => format!(
            "version {quoted_name}: {} includes \"{}\": {suggestion}",
            base.name(),
            remedy.name()
        ),
        VersionNameError::ContradictsBase(remedy, included, base) => format!(
            "version {quoted_name}: \"{}\" and \"{}\", which {} includes, both change {}: {suggestion}",
            remedy.name(),
            included.name(),
            base.name(),
            remedy.axis().description()
        ),
        VersionNameError::NeedsCapa(remedy, base) => format!(
            "version {quoted_name}: \"{}\" changes redirects, but {} has no CLIENT CAPA redirect: \
             {suggestion}",
            remedy.name(),
            base.name()
        ),
        VersionNameError::NeedsMigrations(remedy, base) => format!(
            "version {quoted_name}: \"{}\" needs CLUSTER MIGRATESLOTS, which {} does not have: \
             {suggestion}",
            remedy.name(),
            base.name()
        ),
    }
}

/// Lists the remedies that could replace the invalid one, given the part of the name before it.
fn suggest_remedies(name: &str, error: &VersionNameError) -> String {
    let wrong = match error {
        VersionNameError::Unknown(_)
        | VersionNameError::UnknownRemedy(_)
        | VersionNameError::UnknownDefect(_) => return String::new(),
        VersionNameError::Twice(remedy)
        | VersionNameError::Contradiction(_, remedy)
        | VersionNameError::InBase(remedy, _)
        | VersionNameError::ContradictsBase(remedy, ..)
        | VersionNameError::NeedsCapa(remedy, _)
        | VersionNameError::NeedsMigrations(remedy, _) => remedy.name(),
    };
    // The longest valid prefix ends just before the invalid remedy.
    let ends = name.match_indices('+').map(|(end, _)| end);
    let valid = ends
        .filter_map(|end| Behaviour::find(&name[..end]).ok())
        .next_back();
    let Some(valid) = valid else {
        return String::new();
    };
    let names: Vec<&str> = valid
        .compatible_remedies()
        .into_iter()
        .map(Remedy::name)
        .collect();
    let hint = hint("remedies that can be added", wrong, &names);
    format!("expected another remedy after \"{}\"{hint}", valid.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_combination_are_one_version() {
        let one = Behaviour::find("8.0.1+idempotent-promotion+target-holds").expect("in order");
        let other = Behaviour::find("v8.0.1+target-holds+idempotent-promotion");
        assert!(std::ptr::eq(one, other.expect("in order")));
        assert_eq!(one.name, "8.0.1+target-holds+idempotent-promotion");
        let combined = Behaviour::find("none+pause-first+state-check").expect("in order");
        assert_eq!(combined.name, "combined");
        let more = Behaviour::find("combined+target-holds").expect("in order");
        assert_eq!(more.name, "8.0.0-rc1+state-check+pause-first+target-holds");
        assert_eq!(Behaviour::find(more.name).ok(), Some(more));
    }

    #[test]
    fn a_release_is_known_by_its_number() {
        for (release, version) in [
            ("8.0.4", "8.0.4"),
            ("8.1", "8.1.13"),
            ("latest", "9.2.2"),
            ("9.2.0-rc1", "9.2.0"),
            ("9.1+target-holds", "9.1.5+target-holds"),
            ("8.0.7+target-holds", "8.0.7+target-holds"),
        ] {
            let found = Behaviour::named(release).map(|found| found.name);
            assert_eq!(found, Some(version), "{release}");
        }
        for unknown in ["8.3.1", "v=8.0.7", "unstable"] {
            assert_eq!(Behaviour::named(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn a_shipped_remedy_adds_its_change_to_any_release() {
        let find = |name| Behaviour::find(name).expect(name);
        assert!(find("9.1.2").sentinel.keeps_stale_down_reports);
        let backported = find("9.1.2+expire-down-reports");
        assert!(!backported.sentinel.keeps_stale_down_reports);
        assert!(!find("8.1+no-late-votes+target-holds").cluster.late_votes);
        let released = find("9.2+curable-refusals+answers-by-voter");
        assert_eq!(released.cluster, find("9.2").cluster);
    }

    #[test]
    fn named_versions_are_what_their_aliases_spell() {
        for version in versions() {
            let remedies: Vec<_> = version.remedies.iter().map(Remedy::name).collect();
            let mut spelled = version.base.name().to_owned();
            for remedy in remedies {
                spelled = format!("{spelled}+{remedy}");
            }
            let found = Behaviour::find(&spelled).expect("in order");
            assert!(std::ptr::eq(found, version), "{spelled}");
        }
    }

    #[test]
    fn each_remedy_changes_a_rule_and_only_those_of_its_axis() {
        for base in Base::ALL {
            for remedy in base.behaviour().compatible_remedies() {
                let with = base.behaviour().clone().with_remedy(remedy);
                let plain = base.behaviour();
                let changed = [
                    (
                        RemedyTargetRule::WhileInProgress,
                        with.while_in_progress != plain.while_in_progress,
                    ),
                    (RemedyTargetRule::Order, with.gates != plain.gates),
                    (
                        RemedyTargetRule::BlockedClients,
                        with.blocked_clients != plain.blocked_clients,
                    ),
                    (
                        RemedyTargetRule::FailoverTarget,
                        with.failover_target != plain.failover_target,
                    ),
                    (RemedyTargetRule::Demotion, with.demotion != plain.demotion),
                    (
                        RemedyTargetRule::Promotion,
                        with.promotion != plain.promotion,
                    ),
                    (
                        RemedyTargetRule::RedirectEpoch,
                        with.redirect_epoch != plain.redirect_epoch,
                    ),
                    (
                        RemedyTargetRule::ClientGuard,
                        with.client_guard != plain.client_guard,
                    ),
                    (RemedyTargetRule::SlotNews, with.cluster.slots_told_at_once),
                    (
                        RemedyTargetRule::FailoverInMigration,
                        with.cluster.failover_after_slots,
                    ),
                ];
                for (axis, changed) in changed {
                    assert_eq!(changed, axis == remedy.axis(), "{remedy:?} on {base:?}");
                }
            }
        }
    }

    #[test]
    fn each_invalid_combination_has_its_own_error() {
        use VersionNameError::*;
        let error = |name: &str| Behaviour::find(name).expect_err(name);
        assert_eq!(error("8.3.1+merged"), Unknown("8.3.1".into()));
        assert_eq!(error("8.0.1+"), UnknownRemedy(String::new()));
        assert_eq!(error("8.0.1+hold"), UnknownRemedy("hold".into()));
        assert_eq!(
            error("8.0.1+target-holds+target-holds"),
            Twice(Remedy::TargetHolds)
        );
        assert_eq!(
            error("none+state-check+merged"),
            Contradiction(Remedy::StateCheck, Remedy::Merged)
        );
        assert_eq!(
            error("unblock-at-completion+redirect-at-completion"),
            Contradiction(Remedy::UnblockAtCompletion, Remedy::RedirectAtCompletion)
        );
        assert_eq!(error("8.0.1+merged"), InBase(Remedy::Merged, Base::V8_0_1));
        assert_eq!(
            error("8.0.1+state-check"),
            ContradictsBase(Remedy::StateCheck, Remedy::Merged, Base::V8_0_1)
        );
        assert_eq!(
            error("9.0+redirect-at-completion"),
            InBase(Remedy::RedirectAtCompletion, Base::V9_0)
        );
        assert_eq!(
            error("9.1.2+unblock-at-completion"),
            ContradictsBase(
                Remedy::UnblockAtCompletion,
                Remedy::RedirectAtCompletion,
                Base::V9_1
            )
        );
        assert!(Behaviour::find("8.1.8+redirect-at-completion").is_ok());
        assert!(Behaviour::find("9.1+target-holds+demote-when-connected").is_ok());
        assert_eq!(
            error("7.2.7+target-holds"),
            NeedsCapa(Remedy::TargetHolds, Base::V7_2_7)
        );
        assert!(Behaviour::find("7.2.7+pause-first+idempotent-promotion").is_ok());
        assert_eq!(error("8.0.1 but late"), UnknownDefect("late".into()));
        assert_eq!(error("8.0.x but second-vote"), Unknown("8.0.x".into()));
        assert_eq!(
            error("8.1+slots-told-at-once"),
            NeedsMigrations(Remedy::SlotsToldAtOnce, Base::V8_1)
        );
        assert!(Behaviour::find("9.0+slots-told-at-once+failover-after-slots").is_ok());
    }

    #[test]
    fn each_mistake_says_what_is_valid_instead() {
        for (name, parts) in [
            ("8.0.1b", &["no version \"8.0.1b\"", "\"8.0.1\""][..]),
            ("8.0.1c+target-holds", &["before the remedies", "\"8.0.1\""]),
            (
                "8.0.1+target-hold",
                &["no remedy \"target-hold\"", "nearest: \"target-holds\""],
            ),
            ("8.0.1+", &["no remedy \"\"", "\"bounce-guard\""]),
            (
                "8.0.1 but pause-lifted-erly",
                &["no defect", "nearest: \"pause-lifted-early\""],
            ),
            (
                "8.0.1+target-holds+target-holds",
                &["names \"target-holds\" twice", "\"idempotent-promotion\""],
            ),
            (
                "none+state-check+merged",
                &[
                    "\"state-check\" and \"merged\" both change what the redirect",
                    "\"pause-first\"",
                ],
            ),
            (
                "8.0.1+unblock-at-completion+redirect-at-completion",
                &[
                    "clients in a blocking command",
                    "after \"unblock-at-completion\"",
                ],
            ),
            (
                "8.0.1+merged",
                &["8.0.1 includes \"merged\"", "\"target-holds\""],
            ),
            ("8.0.1+state-check", &["\"merged\", which 8.0.1 includes"]),
            (
                "7.2.7+epoch-redirect",
                &[
                    "7.2.7 has no CLIENT CAPA redirect",
                    "\"idempotent-promotion\"",
                ],
            ),
            (
                "8.1+slots-told-at-once",
                &["MIGRATESLOTS, which 8.1 does not have", "\"target-holds\""],
            ),
        ] {
            let error = version_named(name).expect_err(name);
            for part in parts {
                assert!(error.contains(part), "{name}: {error}");
            }
        }
        let contradiction = version_named("none+state-check+merged").expect_err("two");
        let valid = contradiction.split("can be added").nth(1).expect("a list");
        assert!(!valid.contains("\"merged\""), "{contradiction}");
    }
}
