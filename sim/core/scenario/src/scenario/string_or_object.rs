//! Deserialization of scenario fields that have several JSON forms, such as string or object.
//!
//! They are deserialized by hand, because serde's untagged enums report every mistake as "did not
//! match any variant".

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use rebound_client::{PRESETS, Policy};
use rebound_engine::Duration;
use rebound_server::valkey::{Config, InjectedDefect, Remedy, SHIPPED_REMEDIES, versions};

/// A distribution of delays: a duration, or an object that names a shape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LatencySpec {
    /// A constant delay.
    Constant(Duration),
    /// A random delay.
    Shape(DelayDistributionShape),
}

/// The distribution of a random delay.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum DelayDistributionShape {
    /// Every duration from `low` to `high`, equally likely.
    Uniform {
        /// The minimum.
        low: Duration,
        /// The maximum.
        high: Duration,
    },
    /// Log-normal: most are near the median, a few far above.
    LogNormal {
        /// The median.
        median: Duration,
        /// The 99th percentile.
        p99: Duration,
    },
    /// Measured quantiles, interpolated linearly.
    Empirical(Vec<Quantile>),
}

/// A point of a measured distribution.
#[derive(Copy, Clone, Debug, PartialEq, Eq, serde::Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a point, which is an object with `ppm` and `is`"
)]
pub struct Quantile {
    /// The share of delays, in parts per million.
    pub ppm: u32,
    /// The duration that this share does not exceed.
    pub is: Duration,
}

/// Reads a `T` that is written as a duration, or as the object `O`.
struct DurationOrObjectVisitor<O, T> {
    /// The expected value, for error messages.
    expected: &'static str,
    of_duration: fn(Duration) -> T,
    of_object: fn(O) -> T,
}

impl<'de, O: Deserialize<'de>, T> Visitor<'de> for DurationOrObjectVisitor<O, T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        let duration = Duration::parse(text).map_err(E::custom)?;
        Ok((self.of_duration)(duration))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        match number {
            0 => self.visit_str("0"),
            _ => Err(E::invalid_type(de::Unexpected::Unsigned(number), &self)),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        O::deserialize(MapAccessDeserializer::new(map)).map(self.of_object)
    }
}

impl<'de> Deserialize<'de> for LatencySpec {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(DurationOrObjectVisitor {
            expected: "a duration such as \"150us\", or an object with one of \"uniform\", \
                       \"log_normal\", \"empirical\"",
            of_duration: LatencySpec::Constant,
            of_object: LatencySpec::Shape,
        })
    }
}

impl JsonSchema for LatencySpec {
    fn schema_name() -> Cow<'static, str> {
        "Latency".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A distribution of delays: a duration, or a shape.",
            "anyOf": [generator.subschema_for::<Duration>(), generator.subschema_for::<DelayDistributionShape>()]
        })
    }
}

/// The interval in which clients start. A single time is an empty interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientStartWindow {
    /// The earliest.
    pub from: Duration,
    /// The latest.
    pub to: Duration,
}

/// An interval.
#[derive(serde::Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `from` and `to`")]
struct TimeRange {
    /// The earliest.
    from: Duration,
    /// The latest.
    to: Duration,
}

impl<'de> Deserialize<'de> for ClientStartWindow {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(DurationOrObjectVisitor {
            expected: "a time such as \"100ms\", or an object with \"from\" and \"to\"",
            of_duration: |at| ClientStartWindow { from: at, to: at },
            of_object: |TimeRange { from, to }| ClientStartWindow { from, to },
        })
    }
}

impl JsonSchema for ClientStartWindow {
    fn schema_name() -> Cow<'static, str> {
        "Arrival".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A time, or an interval from which each client draws its own.",
            "anyOf": [generator.subschema_for::<Duration>(), generator.subschema_for::<TimeRange>()]
        })
    }
}

/// One name or a list of names.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(untagged)]
pub enum NameList {
    /// A string.
    One(String),
    /// A list.
    Several(Vec<String>),
}

/// Reads a [`NameList`]. The field describes the expected value for error messages.
struct NameListVisitor(&'static str);

impl<'de> Visitor<'de> for NameListVisitor {
    type Value = NameList;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<NameList, E> {
        Ok(NameList::One(name.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<NameList, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(seq)).map(NameList::Several)
    }
}

impl<'de> Deserialize<'de> for NameList {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(NameListVisitor("a node's name, or a list of nodes' names"))
    }
}

/// The hosts at one end of a set of paths: the union of one or more names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathEndHosts(pub Vec<String>);

impl serde::Serialize for PathEndHosts {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &self.0[..] {
            [name] => name.serialize(to),
            names => names.serialize(to),
        }
    }
}

impl<'de> Deserialize<'de> for PathEndHosts {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let names = from.deserialize_any(NameListVisitor(
            "the name of a host or set of hosts, or a list of names",
        ))?;
        Ok(PathEndHosts(match names {
            NameList::One(name) => vec![name],
            NameList::Several(names) => names,
        }))
    }
}

impl JsonSchema for PathEndHosts {
    fn schema_name() -> Cow<'static, str> {
        "Ends".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        names_schema("The name of a host or set of hosts, or a list of names for their union.")
    }
}

impl JsonSchema for NameList {
    fn schema_name() -> Cow<'static, str> {
        "Start".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        names_schema("A node's name, or a list of names that is used in turn.")
    }
}

fn names_schema(description: &str) -> Schema {
    json_schema!({
        "description": description,
        "anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "string"}, "minItems": 1}]
    })
}

/// A client policy: a preset with overrides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientPolicySpec {
    /// The preset's name.
    pub preset: String,
    /// Fields of [`Policy`] that replace the preset's.
    pub overrides: Map<String, Value>,
}

impl ClientPolicySpec {
    /// Returns whether the scenario overrides a parameter, such as `redirect_delay.high`.
    pub fn sets(&self, parameter: &str) -> bool {
        let mut keys = parameter.split('.');
        let outer = keys.next().and_then(|key| self.overrides.get(key));
        outer.is_some_and(|outer| keys.try_fold(outer, |part, key| part.get(key)).is_some())
    }
}

impl<'de> Deserialize<'de> for ClientPolicySpec {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct PolicyVisitor;
        impl<'de> Visitor<'de> for PolicyVisitor {
            type Value = ClientPolicySpec;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a library's name such as \"valkey-go\", or an object with \"preset\" and overrides")
            }

            fn visit_str<E: de::Error>(self, name: &str) -> Result<ClientPolicySpec, E> {
                Ok(ClientPolicySpec {
                    preset: name.to_owned(),
                    overrides: Map::new(),
                })
            }

            fn visit_map<A: MapAccess<'de>>(
                self,
                mut map: A,
            ) -> Result<ClientPolicySpec, A::Error> {
                let mut preset: Option<String> = None;
                let mut overrides = Map::new();
                while let Some(key) = map.next_key::<String>()? {
                    if key == "preset" {
                        preset = Some(map.next_value()?);
                    } else {
                        overrides.insert(key, map.next_value()?);
                    }
                }
                let preset = preset.ok_or_else(|| de::Error::missing_field("preset"))?;
                Ok(ClientPolicySpec { preset, overrides })
            }
        }
        from.deserialize_any(PolicyVisitor)
    }
}

impl JsonSchema for ClientPolicySpec {
    fn schema_name() -> Cow<'static, str> {
        "PolicyChoice".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let names = PRESETS.iter().map(|preset| preset.name).collect::<Vec<_>>();
        let mut object = Policy::json_schema(generator);
        object.insert("required".to_owned(), serde_json::json!(["preset"]));
        if let Some(Value::Object(properties)) = object.get_mut("properties") {
            let preset = serde_json::json!({
                "description": "The library whose parameters the other fields change.",
                "enum": &names
            });
            properties.insert("preset".to_owned(), preset);
        }
        json_schema!({
            "description": "A client library: its name, or an object with changes to its parameters.",
            "anyOf": [{"enum": names}, object]
        })
    }
}

/// Changes to a server's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigOverrides(pub Map<String, Value>);

impl<'de> Deserialize<'de> for ConfigOverrides {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct ConfigVisitor;
        impl<'de> Visitor<'de> for ConfigVisitor {
            type Value = ConfigOverrides;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object with keys of valkey.conf, such as {\"hz\": 10}")
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<ConfigOverrides, A::Error> {
                Map::deserialize(MapAccessDeserializer::new(map)).map(ConfigOverrides)
            }
        }
        from.deserialize_map(ConfigVisitor)
    }
}

impl JsonSchema for ConfigOverrides {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "ConfigOverrides".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<Config>()
    }
}

/// A version's name or alias.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct VersionName(pub String);

impl VersionName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl JsonSchema for VersionName {
    fn schema_name() -> Cow<'static, str> {
        "Behaviour".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names: Vec<&str> = versions()
            .iter()
            .flat_map(|b| [b.name].into_iter().chain(b.aliases.iter().copied()))
            .collect();
        // The pattern allows any remedies. Their compatibility is checked when the name is
        // resolved.
        let pattern = |names: &[&str]| names.join("|").replace('.', "\\.").replace('+', "\\+");
        let mut remedies = Remedy::ALL.map(Remedy::name).to_vec();
        remedies.extend(SHIPPED_REMEDIES.map(|(name, _)| name));
        let release = r"(redis-)?[0-9]+\.[0-9]+(\.[0-9]+)?";
        let versions = format!("{}|{release}", pattern(&names));
        let defects = InjectedDefect::ALL.map(InjectedDefect::name).join("|");
        let combination = format!(
            "^({versions})(\\+({}))*({}({defects}))?$",
            pattern(&remedies),
            InjectedDefect::BUT
        );
        json_schema!({
            "description": "A server's version (any release of it), or a version with remedies \
                            joined by + (see `rebound versions`); ` but DEFECT` injects a \
                            defect (see `rebound mutate`).",
            "anyOf": [
                {"enum": names},
                {"type": "string", "pattern": combination}
            ]
        })
    }
}
