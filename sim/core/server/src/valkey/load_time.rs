//! Deserialisation of save and load times, given as a duration or as a size and a rate.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, MapAccess, Visitor};

use rebound_engine::Duration;

/// The JSON Schema of such a field.
pub(super) struct LoadTimeSchema;

/// The size of the data and the transfer rate.
#[derive(Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "an object with \"size\" and \"rate\""
)]
struct DataSizeAndRate {
    /// The size in bytes.
    size: u64,
    /// The rate in bytes a second.
    rate: u64,
}

impl DataSizeAndRate {
    /// Returns the size divided by the rate, rounded up, or `None` if the rate is zero.
    fn duration(&self) -> Option<Duration> {
        const SECOND: u128 = 1_000_000_000;
        if self.rate == 0 {
            return None;
        }
        let nanos = (u128::from(self.size) * SECOND).div_ceil(self.rate.into());
        // A saturated duration is longer than any run, so validation rejects it.
        Some(Duration(u64::try_from(nanos).unwrap_or(u64::MAX)))
    }
}

/// Deserialises a duration, or a size and a rate.
///
/// # Errors
/// Fails for any other form, and for a rate of zero.
pub(super) fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    struct LoadTimeVisitor;
    impl<'de> Visitor<'de> for LoadTimeVisitor {
        type Value = Duration;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a duration such as \"20ms\", or an object with \"size\" (bytes) and \"rate\" (bytes a second)")
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<Duration, E> {
            Duration::parse(text).map_err(E::custom)
        }

        fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Duration, A::Error> {
            let amount = DataSizeAndRate::deserialize(MapAccessDeserializer::new(map))?;
            let duration = amount.duration();
            duration.ok_or_else(|| de::Error::custom("rate 0: expected at least one byte a second"))
        }
    }
    from.deserialize_any(LoadTimeVisitor)
}

impl JsonSchema for LoadTimeSchema {
    fn schema_name() -> Cow<'static, str> {
        "LoadTime".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A save or load time: a duration, or a size and a rate.",
            "anyOf": [generator.subschema_for::<Duration>(), generator.subschema_for::<DataSizeAndRate>()]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_time_is_size_divided_by_rate() {
        let duration = |size, rate| DataSizeAndRate { size, rate }.duration();
        assert_eq!(
            duration(12_000_000_000, 200_000_000),
            Some(Duration::secs(60))
        );
        assert_eq!(duration(0, 1), Some(Duration::ZERO));
        assert_eq!(duration(1, 3), Some(Duration(333_333_334)));
        assert_eq!(duration(u64::MAX, 1), Some(Duration(u64::MAX)));
        assert_eq!(duration(1, 0), None);
    }
}
