//! Parsing of behaviour names (`BASE[+REMEDY…]`), with error messages.
//!
//! Combinations are interned, so equal ones are the same `&'static Behaviour`.

use std::sync::Mutex;

use super::base::Base;
use super::behaviour::{BEHAVIOURS, Behaviour};
use super::defect::Defect;
use super::remedy::{Axis, Remedies, Remedy};

/// An error in the name of a behaviour.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CombinationError {
    /// The name, or its part before the first `+`, is not a known behaviour.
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
    /// The remedy needs vote refusals, which the version does not send.
    NeedsRefusals(Remedy, Base),
    /// The remedy needs `CLUSTER MIGRATESLOTS`, which the version does not have.
    NeedsMigrations(Remedy, Base),
}

/// Returns the remedy that `base` already includes for `axis`.
const fn built_in(base: Base, axis: Axis) -> Option<Remedy> {
    match (base, axis) {
        (Base::V6_2_7 | Base::V6_2 | Base::V7_2_7 | Base::V8_0_0Rc1, _) => None,
        (_, Axis::WhileInProgress) => Some(Remedy::Merged),
        (Base::V9_0 | Base::V9_1 | Base::V9_2, Axis::BlockedClients) => {
            Some(Remedy::RedirectAtCompletion)
        }
        (
            Base::V8_0_1
            | Base::V8_0_9
            | Base::V8_1_1
            | Base::V8_1
            | Base::V9_0
            | Base::V9_1
            | Base::V9_2,
            _,
        ) => None,
    }
}

/// Adds `remedy` to `remedies`, if it is compatible with them and with `base`.
fn joined(base: Base, remedies: Remedies, remedy: Remedy) -> Result<Remedies, CombinationError> {
    if remedies.has(remedy) {
        return Err(CombinationError::Twice(remedy));
    }
    if remedy.needs_capa() && !base.behaviour().capa {
        return Err(CombinationError::NeedsCapa(remedy, base));
    }
    if remedy.needs_refusals() && !base.behaviour().cluster.refusal_is_told {
        return Err(CombinationError::NeedsRefusals(remedy, base));
    }
    if remedy.needs_migrations() && !base.behaviour().cluster.atomic_slot_migration {
        return Err(CombinationError::NeedsMigrations(remedy, base));
    }
    match built_in(base, remedy.axis()) {
        Some(there) if there == remedy => return Err(CombinationError::InBase(remedy, base)),
        Some(there) => return Err(CombinationError::ContradictsBase(remedy, there, base)),
        None => {}
    }
    match remedies.iter().find(|other| other.axis() == remedy.axis()) {
        Some(other) => Err(CombinationError::Contradiction(other, remedy)),
        None => Ok(remedies.with(remedy)),
    }
}

/// The interned combinations that are not in [`BEHAVIOURS`].
static COMBINATIONS: Mutex<Vec<&'static Behaviour>> = Mutex::new(Vec::new());

/// Returns the unique behaviour for a valid combination.
fn interned(base: Base, remedies: Remedies) -> &'static Behaviour {
    let is = |known: &&Behaviour| known.base == base && known.remedies == remedies;
    if let Some(named) = BEHAVIOURS.iter().find(is) {
        return named;
    }
    // The list is only pushed to, so a panic cannot have left it inconsistent.
    let mut known = COMBINATIONS
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner);
    if let Some(found) = known.iter().copied().find(is) {
        return found;
    }
    let joined = |part: fn(Remedy) -> &'static str, between: &str| {
        remedies.iter().map(part).collect::<Vec<_>>().join(between)
    };
    // The leak is bounded: there are a few thousand combinations, and each is created once.
    let keep = |text: String| -> &'static str { Box::leak(text.into_boxed_str()) };
    let version = base.name();
    let rules = remedies
        .iter()
        .fold(base.behaviour(), |rules, remedy| rules.with(remedy));
    let made: &'static Behaviour = Box::leak(Box::new(Behaviour {
        name: keep(format!("{version}+{}", joined(Remedy::name, "+"))),
        aliases: &[],
        summary: keep(format!("{version}; {}", joined(Remedy::summary, "; "))),
        source: keep(format!(
            "{}; {}",
            rules.source,
            joined(Remedy::source, "; ")
        )),
        ..rules
    }));
    known.push(made);
    made
}

impl Behaviour {
    /// Looks up a behaviour. These forms are accepted:
    ///
    /// - a name or alias in [`BEHAVIOURS`], or a release number such as `8.0.7`;
    /// - one of those with remedies in any order: `8.0.1+target-holds+idempotent-promotion`;
    /// - any of the above with a defect: `8.0.1 but pause-lifted-early`.
    ///
    /// All spellings of a combination return the same reference.
    ///
    /// # Errors
    /// Returns the invalid part of the name and the reason.
    pub fn find(name: &str) -> Result<&'static Behaviour, CombinationError> {
        if let Some((sound, defect)) = name.split_once(Defect::BUT) {
            let sound = Behaviour::find(sound)?;
            let defect = Defect::named(defect)
                .ok_or_else(|| CombinationError::UnknownDefect(defect.to_owned()))?;
            return Ok(sound.broken_by(defect).unwrap_or(sound));
        }
        let is = |name: &str| {
            let known = |b: &&Behaviour| b.name == name || b.aliases.contains(&name);
            let known = BEHAVIOURS.iter().find(known);
            known.or_else(|| Behaviour::of_release(name))
        };
        if let Some(known) = is(name).or_else(|| super::binaries::registered(name)) {
            return Ok(known);
        }
        let mut parts = name.split('+');
        let head = parts.next().unwrap_or_default();
        let start = is(head).ok_or_else(|| CombinationError::Unknown(head.to_owned()))?;
        let mut remedies = start.remedies;
        for part in parts {
            let remedy = Remedy::ALL.into_iter().find(|r| r.name() == part);
            let remedy = remedy.ok_or_else(|| CombinationError::UnknownRemedy(part.to_owned()))?;
            remedies = joined(start.base, remedies, remedy)?;
        }
        Ok(interned(start.base, remedies))
    }

    /// Like [`find`](Self::find), but discards the error.
    pub fn named(name: &str) -> Option<&'static Behaviour> {
        Behaviour::find(name).ok()
    }

    /// Returns the remedies that can be added to this behaviour.
    pub fn open_to(&self) -> Vec<Remedy> {
        let fits = |remedy: &Remedy| joined(self.base, self.remedies, *remedy).is_ok();
        Remedy::ALL.into_iter().filter(fits).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_combination_is_one_behaviour_however_it_is_written() {
        let one = Behaviour::find("8.0.1+idempotent-promotion+target-holds").expect("in order");
        let other = Behaviour::find("8.0.0-rc2+target-holds+idempotent-promotion");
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
        for (release, behaviour) in [
            ("8.0.4", "8.0.1"),
            ("8.0.7", "8.0.9"),
            ("8.1.3", "8.1"),
            ("9.0.4", "9.0"),
            ("8.0.7+target-holds", "8.0.9+target-holds"),
        ] {
            let found = Behaviour::named(release).map(|found| found.name);
            assert_eq!(found, Some(behaviour), "{release}");
        }
        for unknown in ["8.4.1", "8", "v=8.0.7", "unstable"] {
            assert_eq!(Behaviour::named(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn named_behaviours_are_what_their_aliases_spell() {
        for behaviour in BEHAVIOURS {
            let remedies: Vec<_> = behaviour.remedies.iter().map(Remedy::name).collect();
            let mut spelled = behaviour.base.name().to_owned();
            for remedy in remedies {
                spelled = format!("{spelled}+{remedy}");
            }
            let found = Behaviour::find(&spelled).expect("in order");
            assert!(std::ptr::eq(found, behaviour), "{spelled}");
        }
    }

    #[test]
    fn each_remedy_changes_a_rule_and_only_those_of_its_axis() {
        for base in Base::ALL {
            for remedy in base.behaviour().open_to() {
                let with = base.behaviour().with(remedy);
                let plain = base.behaviour();
                let changed = [
                    (
                        Axis::WhileInProgress,
                        with.while_in_progress != plain.while_in_progress,
                    ),
                    (Axis::Order, with.gates != plain.gates),
                    (
                        Axis::BlockedClients,
                        with.blocked_clients != plain.blocked_clients,
                    ),
                    (
                        Axis::FailoverTarget,
                        with.failover_target != plain.failover_target,
                    ),
                    (Axis::Demotion, with.demotion != plain.demotion),
                    (Axis::Promotion, with.promotion != plain.promotion),
                    (
                        Axis::RedirectEpoch,
                        with.redirect_epoch != plain.redirect_epoch,
                    ),
                    (Axis::ClientGuard, with.client_guard != plain.client_guard),
                    (
                        Axis::LostElection,
                        with.cluster.lost_election != plain.cluster.lost_election,
                    ),
                    (
                        Axis::CountedRefusals,
                        with.cluster.counted_refusals != plain.cluster.counted_refusals,
                    ),
                    (
                        Axis::LateVotes,
                        with.cluster.late_votes != plain.cluster.late_votes,
                    ),
                    (Axis::SlotNews, with.cluster.slots_told_at_once),
                    (Axis::FailoverInMigration, with.cluster.failover_after_slots),
                ];
                for (axis, changed) in changed {
                    assert_eq!(changed, axis == remedy.axis(), "{remedy:?} on {base:?}");
                }
            }
        }
    }

    #[test]
    fn contradictions_are_told_apart() {
        use CombinationError::*;
        let error = |name: &str| Behaviour::find(name).expect_err(name);
        assert_eq!(error("8.2.1+merged"), Unknown("8.2.1".into()));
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
        assert_eq!(
            error("9.1+curable-refusals"),
            NeedsRefusals(Remedy::CurableRefusals, Base::V9_1)
        );
        assert!(Behaviour::find("9.2+curable-refusals+answers-by-voter").is_ok());
        assert!(Behaviour::find("8.0.9+no-late-votes").is_ok());
        assert_eq!(error("8.0.1 but late"), UnknownDefect("late".into()));
        assert_eq!(error("8.0.x but second-vote"), Unknown("8.0.x".into()));
        assert_eq!(
            error("8.1+slots-told-at-once"),
            NeedsMigrations(Remedy::SlotsToldAtOnce, Base::V8_1)
        );
        assert!(Behaviour::find("9.0+slots-told-at-once+failover-after-slots").is_ok());
    }
}
