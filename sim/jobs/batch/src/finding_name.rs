//! The name of a symptom that is a finding, such as `lasting no-primary`.
//!
//! Regression files and saved scenarios store a symptom only as its name. This module alone knows
//! the syntax: `[lasting ]CHECK[ by CAUSE]`.

use std::fmt;

use rebound_sim::results::CheckId;

const LASTING: &str = "lasting ";
const BY: &str = " by ";

/// The parts of a finding's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FindingName<'a> {
    pub check: CheckId,
    cause: Option<&'a str>,
    lasts_to_the_end: bool,
}

impl<'a> FindingName<'a> {
    /// Names the findings of `check`, with this cause or with any.
    pub fn new(check: CheckId, cause: Option<&'a str>) -> Self {
        FindingName {
            check,
            cause,
            lasts_to_the_end: false,
        }
    }

    /// Names the findings of `check` whose state lasts until the end of the run.
    pub(crate) fn lasting(check: CheckId) -> Self {
        FindingName {
            lasts_to_the_end: true,
            ..FindingName::new(check, None)
        }
    }

    /// Reads a stored name. Any cause is accepted, because causes change between model versions.
    pub fn parse(stored: &'a str) -> Option<Self> {
        let after_prefix = stored.strip_prefix(LASTING);
        let finding = after_prefix.unwrap_or(stored);
        let (check, cause) = match finding.split_once(BY) {
            Some((check, cause)) => (check, Some(cause)),
            None => (finding, None),
        };

        Some(FindingName {
            check: CheckId::named(check)?,
            cause,
            lasts_to_the_end: after_prefix.is_some(),
        })
    }
}

impl fmt::Display for FindingName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lasts_to_the_end {
            f.write_str(LASTING)?;
        }
        f.write_str(self.check.name())?;
        if let Some(cause) = self.cause {
            write!(f, "{BY}{cause}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_name_is_read_as_it_was_written() {
        for (name, stored) in [
            (FindingName::new(CheckId::NoPrimary, None), "no-primary"),
            (
                FindingName::lasting(CheckId::NoPrimary),
                "lasting no-primary",
            ),
            (
                FindingName::new(CheckId::ErrorSurfaced, Some("READONLY")),
                "error-surfaced by READONLY",
            ),
        ] {
            assert_eq!(name.to_string(), stored);
            assert_eq!(FindingName::parse(stored), Some(name));
        }
        assert_eq!(FindingName::parse("write-outage"), None);
    }
}
