//! Types for structured `valkey.conf` values, such as `save` and `client-output-buffer-limit`.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use derive_more::Display;
use rebound_engine::Duration;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Deserializer};
use serde::{Deserialize, Serialize, Serializer};
use strum::{VariantArray, VariantNames};

/// `appendfsync`: the time at which the append-only file is forced to the disk.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    VariantArray,
    VariantNames,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum AppendFsync {
    /// Before each reply.
    Always,
    /// Once a second.
    EverySec,
    /// When the kernel decides to.
    No,
}

/// `repl-diskless-load`: the cases in which a replica loads a snapshot straight from the socket.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    VariantArray,
    VariantNames,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum DisklessLoad {
    /// Never: it stores the snapshot in a file first.
    Disabled,
    /// If it has no keys.
    OnEmptyDb,
    /// Always. It keeps its data until the snapshot is complete.
    Swapdb,
    /// Always. It deletes its data first (8.1).
    FlushBeforeLoad,
}

/// One rule of `save`: write an RDB file after this time if there are this many changes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Display)]
#[display("{seconds} {changes}")]
pub(crate) struct SavePoint {
    pub(crate) seconds: u32,
    pub(crate) changes: u32,
}

/// The value of `save`, such as `3600 1 300 100`. The empty text has no save points.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SavePointList(pub(crate) Vec<SavePoint>);

impl SavePointList {
    /// Packs up to three pairs of 16-bit numbers. No pair is zero, because seconds are positive.
    pub(super) fn pack(&self) -> Option<u128> {
        let short = |number| u16::try_from(number).ok().map(u128::from);
        let points = (self.0.len() <= 3).then_some(&self.0)?;
        points.iter().rev().try_fold(0, |bits, point| {
            Some(bits << 32 | short(point.seconds)? << 16 | short(point.changes)?)
        })
    }

    pub(super) fn unpack(bits: u128) -> SavePointList {
        let pairs = [0, 32, 64].map(|shift| (bits >> shift) as u32).into_iter();
        let points = pairs.filter(|pair| *pair != 0).map(|pair| SavePoint {
            seconds: pair >> 16,
            changes: pair & 0xffff,
        });
        SavePointList(points.collect())
    }

    /// Returns the values of the lines of `valkey.conf`. Redis 6.2 takes one pair per line.
    pub(super) fn config_lines(&self) -> Vec<String> {
        let pairs = self.0.iter().map(SavePoint::to_string);
        std::iter::once("\"\"".to_owned()).chain(pairs).collect()
    }
}

/// `setConfigSaveOption` (8.0.1, config.c:2728). The error describes the valid values.
impl FromStr for SavePointList {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<SavePointList, &'static str> {
        let words = text.split_ascii_whitespace().filter(|word| *word != "\"\"");
        let point = |pair: &[&str]| {
            Some(SavePoint {
                seconds: pair[0].parse().ok().filter(|seconds| *seconds > 0)?,
                changes: pair.get(1)?.parse().ok()?,
            })
        };
        let points: Option<_> = words.collect::<Vec<_>>().chunks(2).map(point).collect();
        points
            .map(SavePointList)
            .ok_or("pairs of seconds and changes, such as \"3600 1 300 100\", or \"\" for none")
    }
}

impl fmt::Display for SavePointList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<String> = self.0.iter().map(SavePoint::to_string).collect();
        f.write_str(&pairs.join(" "))
    }
}

/// The limits of one class of clients, in bytes. Zero means no limit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct OutputBufferLimit {
    pub(crate) hard: u64,
    pub(crate) soft: u64,
    soft_seconds: u32,
}

impl OutputBufferLimit {
    /// Returns the time for which a client may stay above the soft limit.
    pub(crate) fn soft_time(self) -> Duration {
        Duration::secs(self.soft_seconds.into())
    }
}

/// The classes of `client-output-buffer-limit`, in the order of [`OutputBufferLimits`].
const CLASSES: [&str; 3] = ["normal", "replica", "pubsub"];

/// The limits of one class, with the class's index in [`CLASSES`].
#[derive(Copy, Clone)]
pub(super) struct ClientClassBufferLimit(usize, OutputBufferLimit);

impl ClientClassBufferLimit {
    const SIZE_BITS: u32 = 38;
    const SECONDS_BITS: u32 = 18;

    /// `setConfigClientOutputBufferLimitOption` (8.0.1, config.c). The error describes the valid
    /// values.
    pub(super) fn parse_all(text: &str) -> Result<Vec<ClientClassBufferLimit>, &'static str> {
        let text = text.to_ascii_lowercase().replace("slave", "replica");
        let words: Vec<&str> = text.split_ascii_whitespace().collect();
        let parse_class = |words: &[&str]| {
            let [class, hard, soft, seconds] = words else {
                return None;
            };
            let limit = OutputBufferLimit {
                hard: parse_bytes(hard)?,
                soft: parse_bytes(soft)?,
                soft_seconds: seconds.parse().ok()?,
            };
            let class = CLASSES.iter().position(|known| known == class)?;
            Some(ClientClassBufferLimit(class, limit))
        };
        let all: Option<Vec<_>> = words.chunks(4).map(parse_class).collect();
        all.filter(|all| !all.is_empty()).ok_or(
            "a class (normal, replica or pubsub), a hard limit, a soft limit and seconds, such as \
             \"replica 256mb 64mb 60\"",
        )
    }

    /// Packs the limits into 96 bits, if they fit.
    pub(super) fn pack(self) -> Option<u128> {
        let ClientClassBufferLimit(class, limit) = self;
        let fields = [
            (limit.hard, Self::SIZE_BITS),
            (limit.soft, Self::SIZE_BITS),
            (limit.soft_seconds.into(), Self::SECONDS_BITS),
        ];
        fields
            .iter()
            .try_fold(class as u128, |bits, (value, width)| {
                (value >> width == 0).then_some(bits << width | u128::from(*value))
            })
    }

    pub(super) fn unpack(mut bits: u128) -> ClientClassBufferLimit {
        let mut take = |width: u32| {
            let value = bits & ((1 << width) - 1);
            bits >>= width;
            value as u64
        };
        let limit = OutputBufferLimit {
            soft_seconds: take(Self::SECONDS_BITS) as u32,
            soft: take(Self::SIZE_BITS),
            hard: take(Self::SIZE_BITS),
        };
        ClientClassBufferLimit(take(2) as usize, limit)
    }
}

impl fmt::Display for ClientClassBufferLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClientClassBufferLimit(class, limit) = *self;
        let hard = format_bytes(limit.hard);
        let soft = format_bytes(limit.soft);
        write!(f, "{} {hard} {soft} {}", CLASSES[class], limit.soft_seconds)
    }
}

/// The value of `client-output-buffer-limit`, such as `replica 256mb 64mb 60`. A class that the
/// text omits has Valkey's default.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, Display)]
#[display("{}", self.config_lines().join(" "))]
pub struct OutputBufferLimits([OutputBufferLimit; 3]);

impl OutputBufferLimits {
    pub(crate) fn replica(&self) -> OutputBufferLimit {
        self.0[1]
    }

    pub(crate) fn pubsub(&self) -> OutputBufferLimit {
        self.0[2]
    }

    pub(super) fn set(&mut self, ClientClassBufferLimit(class, limit): ClientClassBufferLimit) {
        self.0[class] = limit;
    }

    /// Returns the values of the lines of `valkey.conf`. Redis 6.2 takes one class per line.
    pub(super) fn config_lines(&self) -> Vec<String> {
        let line = |(class, limit)| ClientClassBufferLimit(class, limit).to_string();
        self.0.into_iter().enumerate().map(line).collect()
    }
}

/// `clientBufferLimitsDefaults` (8.0.1, config.c)
impl Default for OutputBufferLimits {
    fn default() -> Self {
        let limits = [(0, 0, 0), (256, 64, 60), (32, 8, 60)];
        OutputBufferLimits(limits.map(|(hard, soft, soft_seconds)| OutputBufferLimit {
            hard: hard << 20,
            soft: soft << 20,
            soft_seconds,
        }))
    }
}

/// The error describes the valid values.
impl FromStr for OutputBufferLimits {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<OutputBufferLimits, &'static str> {
        let mut limits = OutputBufferLimits::default();
        for limit in ClientClassBufferLimit::parse_all(text)? {
            limits.set(limit);
        }
        Ok(limits)
    }
}

/// The arguments of a directive that `valkey.conf` may repeat.
#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected a string as in valkey.conf, or a list of them"
)]
enum ConfigDirectiveArgs {
    One(String),
    Lines(Vec<String>),
}

/// Stores a type as the text that it has in `valkey.conf`.
macro_rules! stored_as_text {
    ($($name:ident $description:literal;)*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = match ConfigDirectiveArgs::deserialize(from)? {
                    ConfigDirectiveArgs::One(text) => text,
                    ConfigDirectiveArgs::Lines(lines) => lines.join(" "),
                };
                text.parse().map_err(|expected: &str| {
                    de::Error::invalid_value(de::Unexpected::Str(&text), &expected)
                })
            }
        }

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({
                    "description": $description,
                    "type": ["string", "array"],
                    "items": {"type": "string"}
                })
            }
        }
    )*};
}

stored_as_text! {
    SavePointList "Pairs of seconds and changes, as in valkey.conf. A list gives several lines.";
    OutputBufferLimits "A class, a hard limit, a soft limit and seconds, as in valkey.conf. A list gives several lines.";
}

/// The suffixes of sizes (`memtoull`, 8.0.1, util.c:218).
const UNITS: [(&str, u64); 8] = [
    ("gb", 1 << 30),
    ("mb", 1 << 20),
    ("kb", 1 << 10),
    ("", 1),
    ("b", 1),
    ("k", 1_000),
    ("m", 1_000_000),
    ("g", 1_000_000_000),
];

/// Parses a size as `valkey.conf` has it, such as `64mb`. `k` is 1000 and `kb` is 1024.
pub fn parse_bytes(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let suffix = &text[digits.len()..];
    let (_, unit) = (UNITS.iter()).find(|(name, _)| name.eq_ignore_ascii_case(suffix))?;
    digits.trim_end().parse::<u64>().ok()?.checked_mul(*unit)
}

fn format_bytes(bytes: u64) -> String {
    let fits = |(_, unit): &(&str, u64)| bytes >= *unit && bytes.is_multiple_of(*unit);
    let (suffix, unit) = UNITS.into_iter().find(fits).unwrap_or(("", 1));
    format!("{}{suffix}", bytes / unit)
}
