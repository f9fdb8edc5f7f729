//! The rates of a scenario, such as `"2%"`.

use std::borrow::Cow;

use derive_more::Display;
use rebound_engine::Probability;
use rebound_server::text::quoted;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

const PPM_PER_PERCENT: f64 = 10_000.0;

/// A rate from 0% to `MAX`%, in steps of one part per million.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Deserialize, Display)]
#[serde(try_from = "Value")]
#[display("{}%", f64::from(*ppm) / PPM_PER_PERCENT)]
pub struct Percentage<const MAX: u8> {
    ppm: u32,
}

/// The share of segments that are lost. Above 50%, nothing gets through.
pub type LossRate = Percentage<50>;

/// The probability that a run has a random fault.
pub type Chance = Percentage<100>;

impl<const MAX: u8> Percentage<MAX> {
    /// Returns the rate of this many parts per million.
    ///
    /// # Panics
    /// If that is more than `MAX`%.
    pub fn from_ppm(ppm: u64) -> Self {
        assert!(ppm <= u64::from(MAX) * 10_000, "{ppm} ppm exceed {MAX}%");
        Percentage { ppm: ppm as u32 }
    }

    pub(super) fn probability(self) -> Probability {
        Probability::per_million(self.ppm)
    }
}

impl<const MAX: u8> TryFrom<Value> for Percentage<MAX> {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let text = match value.as_str() {
            Some(text) => text.trim().to_owned(),
            None => value.to_string(),
        };

        // Only zero may be written without a percent sign.
        if text == "0" {
            return Ok(Percentage::default());
        }
        text.strip_suffix('%')
            .and_then(|digits| digits.trim().parse::<f64>().ok())
            .filter(|percent| (0.0..=f64::from(MAX)).contains(percent))
            .map(|percent| Percentage::from_ppm((percent * PPM_PER_PERCENT).round() as u64))
            .ok_or_else(|| {
                let found = quoted(&text);
                format!("found {found}, expected a percentage from 0% to {MAX}%, such as 2%")
            })
    }
}

impl<const MAX: u8> Serialize for Percentage<MAX> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<const MAX: u8> JsonSchema for Percentage<MAX> {
    fn schema_name() -> Cow<'static, str> {
        "Percentage".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A percentage, such as 2%.",
            "anyOf": [{"type": "string", "pattern": r"^([0-9]*\.?[0-9]+ *%|0)$"}, {"const": 0}],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rate_survives_its_text() {
        for ppm in (0..=1_000_000).step_by(37).chain([1, 999_999, 1_000_000]) {
            let rate = Chance::from_ppm(ppm);
            assert_eq!(Chance::try_from(Value::from(rate.to_string())), Ok(rate));
        }
    }
}
