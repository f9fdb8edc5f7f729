//! What is said about a behaviour's name that is wrong: which part, why, and what would do.

use crate::text::{hint, no_such, quoted};
use crate::valkey::{BEHAVIOURS, Behaviour, CombinationError, Defect, Remedy};

/// Looks up a behaviour by name, alias or combination.
///
/// # Errors
/// Returns a message that names the invalid part and the valid alternatives.
pub fn behaviour_named(name: &str) -> Result<&'static Behaviour, String> {
    Behaviour::find(name).map_err(|error| {
        if name.contains('@') {
            super::binaries::binaries_missing(name)
        } else {
            in_words(name, &error)
        }
    })
}

/// Looks up a defect by name.
///
/// # Errors
/// Returns a message with the nearest valid name.
pub fn defect_named(name: &str) -> Result<Defect, String> {
    Defect::named(name).ok_or_else(|| no_such_defect(name))
}

fn no_such_defect(name: &str) -> String {
    let names = Defect::ALL.map(Defect::name);
    no_such("defect", "defects", name, &names)
}

fn in_words(name: &str, error: &CombinationError) -> String {
    let whole = quoted(name);
    let open_to = open_to(name, error);
    match error {
        CombinationError::Unknown(part) => {
            let names: Vec<&str> = BEHAVIOURS.iter().map(|behaviour| behaviour.name).collect();
            let problem = no_such("behaviour", "behaviours", part, &names);
            if part == name {
                problem
            } else {
                format!("behaviour {whole}: {problem} before the remedies")
            }
        }
        CombinationError::UnknownRemedy(part) => {
            let names: Vec<&str> = Remedy::ALL.into_iter().map(Remedy::name).collect();
            let problem = no_such("remedy", "remedies", part, &names);
            format!("behaviour {whole}: {problem}")
        }
        CombinationError::UnknownDefect(part) => {
            format!("behaviour {whole}: {}", no_such_defect(part))
        }
        CombinationError::Twice(remedy) => {
            let remedy = remedy.name();
            format!(
                "behaviour {whole} names \"{remedy}\" twice (or its name already includes it): {open_to}"
            )
        }
        CombinationError::Contradiction(one, other) => format!(
            "behaviour {whole}: \"{}\" and \"{}\" both change {}: {open_to}",
            one.name(),
            other.name(),
            one.axis().words()
        ),
        CombinationError::InBase(remedy, base) => format!(
            "behaviour {whole}: {} includes \"{}\": {open_to}",
            base.name(),
            remedy.name()
        ),
        CombinationError::ContradictsBase(remedy, there, base) => format!(
            "behaviour {whole}: \"{}\" and \"{}\", which {} includes, both change {}: {open_to}",
            remedy.name(),
            there.name(),
            base.name(),
            remedy.axis().words()
        ),
        CombinationError::NeedsCapa(remedy, base) => format!(
            "behaviour {whole}: \"{}\" changes redirects, but {} has no CLIENT CAPA redirect: \
             {open_to}",
            remedy.name(),
            base.name()
        ),
        CombinationError::NeedsRefusals(remedy, base) => format!(
            "behaviour {whole}: \"{}\" needs vote refusals, which {} does not send \
             (FAILOVER_AUTH_NACK, 9.2): {open_to}",
            remedy.name(),
            base.name()
        ),
        CombinationError::NeedsMigrations(remedy, base) => format!(
            "behaviour {whole}: \"{}\" needs CLUSTER MIGRATESLOTS, which {} does not have: \
             {open_to}",
            remedy.name(),
            base.name()
        ),
    }
}

/// Lists the remedies that could replace the invalid one, given the part of the name before it.
fn open_to(name: &str, error: &CombinationError) -> String {
    let wrong = match error {
        CombinationError::Unknown(_)
        | CombinationError::UnknownRemedy(_)
        | CombinationError::UnknownDefect(_) => return String::new(),
        CombinationError::Twice(remedy)
        | CombinationError::Contradiction(_, remedy)
        | CombinationError::InBase(remedy, _)
        | CombinationError::ContradictsBase(remedy, ..)
        | CombinationError::NeedsCapa(remedy, _)
        | CombinationError::NeedsRefusals(remedy, _)
        | CombinationError::NeedsMigrations(remedy, _) => remedy.name(),
    };
    // The longest valid prefix ends just before the invalid remedy.
    let ends = name.match_indices('+').map(|(end, _)| end);
    let sound = ends
        .filter_map(|end| Behaviour::find(&name[..end]).ok())
        .next_back();
    let Some(sound) = sound else {
        return String::new();
    };
    let names: Vec<&str> = sound.open_to().into_iter().map(Remedy::name).collect();
    let hint = hint("remedies that can be added", wrong, &names);
    format!("expected another remedy after \"{}\"{hint}", sound.name)
}

#[cfg(test)]
mod tests {
    use super::behaviour_named;

    #[test]
    fn each_mistake_says_what_is_valid_instead() {
        for (name, parts) in [
            ("8.0.1b", &["no behaviour \"8.0.1b\"", "\"8.0.1\""][..]),
            ("8.0.1c+target-holds", &["before the remedies", "\"8.0.1\""]),
            (
                "8.0.1+target-hold",
                &["no remedy \"target-hold\"", "nearest: \"target-holds\""],
            ),
            ("8.0.1+", &["no remedy \"\"", "\"bounce-guard\""]),
            (
                "8.0.1 but pause-lifted-earlier",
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
                "9.1+curable-refusals",
                &["which 9.1 does not send", "\"no-late-votes\""],
            ),
            (
                "8.1+slots-told-at-once",
                &["MIGRATESLOTS, which 8.1 does not have", "\"no-late-votes\""],
            ),
        ] {
            let error = behaviour_named(name).expect_err(name);
            for part in parts {
                assert!(error.contains(part), "{name}: {error}");
            }
        }
        let contradiction = behaviour_named("none+state-check+merged").expect_err("two");
        let valid = contradiction.split("can be added").nth(1).expect("a list");
        assert!(!valid.contains("\"merged\""), "{contradiction}");
    }
}
