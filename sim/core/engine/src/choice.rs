//! Named random choices, which can be recorded, stored, replayed and shrunk.
//!
//! A choice is named after what it decides, not after its position in a stream. `app/0 think 2` is
//! the pause of client `app/0` before its second command. `app/0>old forward-delay 1.3` is the
//! delay of the third segment on its first connection to `old`. An additional choice elsewhere
//! therefore renames none of the others.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::probability::Probability;
use crate::time::{Duration, Time};

/// The purpose of a draw. With the stream's subject and a count, it forms a [`RandomChoiceName`].
#[derive(Copy, Clone, Debug)]
pub struct RandomChoicePurpose {
    pub(crate) what: &'static str,
    /// The topic whose counter numbers this draw.
    pub(crate) counted_with: &'static str,
    /// A unique ID of the part of the subject, such as a connection, within which draws are
    /// counted.
    pub(crate) part_of: Option<u64>,
}

impl From<&'static str> for RandomChoicePurpose {
    #[inline]
    fn from(what: &'static str) -> RandomChoicePurpose {
        RandomChoicePurpose {
            what,
            counted_with: what,
            part_of: None,
        }
    }
}

impl RandomChoicePurpose {
    /// Counts the draws separately for the part, such as a connection, whose unique ID is `whole`.
    #[inline]
    pub const fn part_of(self, whole: u64) -> RandomChoicePurpose {
        RandomChoicePurpose {
            part_of: Some(whole),
            ..self
        }
    }

    /// Reuses the number of the latest draw about `other`. A segment's losses thus have the same
    /// number as its delay.
    #[inline]
    pub const fn counted_with(self, other: &'static str) -> RandomChoicePurpose {
        RandomChoicePurpose {
            counted_with: other,
            ..self
        }
    }
}

/// The stable name of a random choice, such as `app/0 think 2`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RandomChoiceName {
    /// The owner of the choice, such as `app/0` or `app/0>old`.
    pub subject: CompactString,
    /// The quantity that it decides, such as `think`.
    pub what: CompactString,
    /// The part of the subject, such as its second connection, counted from one.
    pub part: Option<u32>,
    /// The occurrence, counted from one.
    pub number: u32,
}

impl fmt::Display for RandomChoiceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.subject, self.what)?;
        if let Some(part) = self.part {
            write!(f, "{part}.")?;
        }
        write!(f, "{}", self.number)
    }
}

impl FromStr for RandomChoiceName {
    type Err = String;

    fn from_str(text: &str) -> Result<RandomChoiceName, String> {
        let wrong = || {
            format!(
                "\"{text}\" names no choice: expected whose it is, what it decides and which one, \
                 such as \"app/0 think 2\" or \"app/0>old forward-delay 1.3\""
            )
        };
        let count = |text: &str| match text.parse() {
            Ok(number) if number > 0 && !text.starts_with(['0', '+']) => Ok(number),
            Ok(_) | Err(_) => Err(wrong()),
        };
        let mut words = text.split(' ');
        let [Some(subject), Some(what), Some(which), None] = [(); 4].map(|()| words.next()) else {
            return Err(wrong());
        };
        if subject.is_empty() || what.is_empty() {
            return Err(wrong());
        }
        let (part, number) = match which.split_once('.') {
            Some((part, number)) => (Some(count(part)?), count(number)?),
            None => (None, count(which)?),
        };
        Ok(RandomChoiceName {
            subject: subject.into(),
            what: what.into(),
            part,
            number,
        })
    }
}

/// The value of a random choice: a duration or a number.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
#[serde(untagged)]
pub enum ChoiceValue {
    /// A duration.
    Time(Duration),
    /// An index from zero, a count, or a flag (1 for yes, 0 for no).
    Number(u64),
}

impl fmt::Display for ChoiceValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ChoiceValue::Time(time) => write!(f, "{time}"),
            ChoiceValue::Number(number) => write!(f, "{number}"),
        }
    }
}

impl<'de> Deserialize<'de> for ChoiceValue {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<ChoiceValue, D::Error> {
        struct ChoiceValueVisitor;
        impl serde::de::Visitor<'_> for ChoiceValueVisitor {
            type Value = ChoiceValue;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a duration with a unit, such as \"40ms\", or a whole number")
            }

            fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<ChoiceValue, E> {
                Ok(ChoiceValue::Number(number))
            }

            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<ChoiceValue, E> {
                Duration::parse(text)
                    .map(ChoiceValue::Time)
                    .map_err(E::custom)
            }
        }
        from.deserialize_any(ChoiceValueVisitor)
    }
}

/// The unlikely values that a choice can take.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ChoiceTail {
    /// One draw in [`LONG_ONE_IN`](Self::LONG_ONE_IN) is at least this long.
    Long(Duration),
    /// The choice counts events in a row, each of which has this probability.
    Repeats(Probability),
}

impl ChoiceTail {
    /// The rarity of a [`Long`](Self::Long) duration.
    pub const LONG_ONE_IN: u64 = 1 << 16;
}

/// A recorded random choice whose value differs from its default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedChoice {
    /// The virtual time of the draw.
    pub at: Time,
    /// The name of the choice.
    pub name: RandomChoiceName,
    /// The value that was drawn.
    pub answer: ChoiceValue,
    /// The default value.
    pub calm: ChoiceValue,
}

/// The random choices of a run that differ from their defaults.
///
/// By default no fault occurs, nothing is lost, delays are at their median, waits are at their
/// minimum, and peers are picked round-robin.
///
/// A schedule needs no seed and survives changes of the model. A choice that it omits takes its
/// default, and [`RandomChooser::unmet`](crate::RandomChooser::unmet) lists the entries that a run never used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schedule {
    /// The values by name.
    pub choices: BTreeMap<RandomChoiceName, ChoiceValue>,
}

impl Schedule {
    /// Returns the choices whose index and name `stays` accepts.
    #[must_use]
    pub fn filtered(&self, stays: &dyn Fn(usize, &RandomChoiceName) -> bool) -> Schedule {
        let mut kept = Vec::new();
        for (index, (name, answer)) in self.choices.iter().enumerate() {
            if stays(index, name) {
                kept.push((name.clone(), *answer));
            }
        }
        Schedule::sorted(kept)
    }

    /// This is not generic, so the sort is optimised even if its caller's crate is not.
    fn sorted(choices: Vec<(RandomChoiceName, ChoiceValue)>) -> Schedule {
        Schedule {
            choices: choices.into_iter().collect(),
        }
    }
}

impl FromIterator<(RandomChoiceName, ChoiceValue)> for Schedule {
    fn from_iter<I: IntoIterator<Item = (RandomChoiceName, ChoiceValue)>>(choices: I) -> Schedule {
        Schedule::sorted(choices.into_iter().collect())
    }
}

impl FromIterator<RecordedChoice> for Schedule {
    fn from_iter<I: IntoIterator<Item = RecordedChoice>>(choices: I) -> Schedule {
        let choices = choices.into_iter();
        choices.map(|choice| (choice.name, choice.answer)).collect()
    }
}

impl Serialize for Schedule {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(
            self.choices
                .iter()
                .map(|(name, answer)| (name.to_string(), answer)),
        )
    }
}

impl<'de> Deserialize<'de> for Schedule {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Schedule, D::Error> {
        struct ChoiceScheduleVisitor;
        impl<'de> serde::de::Visitor<'de> for ChoiceScheduleVisitor {
            type Value = Schedule;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("choices, which are an object of answers by name")
            }

            fn visit_map<A: serde::de::MapAccess<'de>>(
                self,
                mut map: A,
            ) -> Result<Schedule, A::Error> {
                let mut choices = BTreeMap::new();
                while let Some(name) = map.next_key::<String>()? {
                    let name: RandomChoiceName = name.parse().map_err(serde::de::Error::custom)?;
                    let text = name.to_string();
                    if choices.insert(name, map.next_value()?).is_some() {
                        let why = format!("the choice \"{text}\" is there twice");
                        return Err(serde::de::Error::custom(why));
                    }
                }
                Ok(Schedule { choices })
            }
        }
        from.deserialize_map(ChoiceScheduleVisitor)
    }
}

impl schemars::JsonSchema for Schedule {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Choices".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "type": "object",
            "propertyNames": {"pattern": r"^\S+ \S+ ([1-9]\d*\.)?[1-9]\d*$"},
            "additionalProperties": generator.subschema_for::<ChoiceValue>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_they_are_written() {
        for text in ["app/0 think 2", "app/0>old forward-delay 1.3"] {
            let name: RandomChoiceName = text.parse().expect("a name");
            assert_eq!(name.to_string(), text);
        }
        let wrong = [
            "",
            "think 2",
            "a think",
            "a think 0",
            "a think 1.0",
            "a think 1.2.3",
            "a b c 1",
        ];
        for text in wrong
            .into_iter()
            .chain(["a think +1", "a think 01", " think 1", "a  1"])
        {
            let why = text.parse::<RandomChoiceName>().expect_err(text);
            assert!(why.contains("names no choice"), "{why}");
        }
    }

    #[test]
    fn schedules_are_read_as_they_are_written() {
        let text =
            r#"{"app/0 think 2":"1500us","app/0 think 10":"2s","old>new forward-losses 1.1":3}"#;
        let schedule: Schedule = serde_json::from_str(text).expect("choices");
        assert_eq!(serde_json::to_string(&schedule).expect("JSON"), text);
        for (text, why) in [
            (r#"{"a think 1": 1.5}"#, "a whole number"),
            (r#"{"a think 1": "soon"}"#, "has unit \"soon\""),
            (r#"{"a think 1": 1, "a think 1": 2}"#, "there twice"),
            (r#"{"streams": {}}"#, "names no choice"),
            ("[]", "an object"),
        ] {
            let error = serde_json::from_str::<Schedule>(text).expect_err(text);
            assert!(error.to_string().contains(why), "{text}: {error}");
        }
    }
}
