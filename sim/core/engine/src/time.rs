//! Virtual time: integer nanoseconds, so that no rounding can differ between machines.

use std::fmt;
use std::ops::{Add, AddAssign, Sub};

/// An instant of virtual time, in nanoseconds since the run's start.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

/// A length of virtual time, in nanoseconds.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Duration(pub u64);

impl Time {
    /// The start of the run.
    pub const ZERO: Time = Time(0);
    /// A time that no run reaches.
    pub const NEVER: Time = Time(u64::MAX);

    /// Returns the nanoseconds since the start of the run.
    pub const fn nanos(self) -> u64 {
        self.0
    }

    /// Returns the time from `earlier` to `self`, or zero if `earlier` is later.
    pub const fn since(self, earlier: Time) -> Duration {
        Duration(self.0.saturating_sub(earlier.0))
    }
}

impl Duration {
    /// The zero duration.
    pub const ZERO: Duration = Duration(0);

    /// A span of `n` nanoseconds.
    pub const fn nanos(n: u64) -> Duration {
        Duration(n)
    }

    /// A span of `n` microseconds.
    pub const fn micros(n: u64) -> Duration {
        Duration(n * 1_000)
    }

    /// A span of `n` milliseconds.
    pub const fn millis(n: u64) -> Duration {
        Duration(n * 1_000_000)
    }

    /// A span of `n` seconds.
    pub const fn secs(n: u64) -> Duration {
        Duration(n * 1_000_000_000)
    }

    /// Returns the duration in nanoseconds.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Multiplies by `factor`, saturating at [`u64::MAX`] nanoseconds.
    pub const fn times(self, factor: u64) -> Duration {
        Duration(self.0.saturating_mul(factor))
    }
}

impl Add<Duration> for Time {
    type Output = Time;

    /// Saturates at [`Time::NEVER`], so that "never plus something" stays never.
    fn add(self, span: Duration) -> Time {
        Time(self.0.saturating_add(span.0))
    }
}

impl AddAssign<Duration> for Time {
    fn add_assign(&mut self, span: Duration) {
        *self = *self + span;
    }
}

impl Add for Duration {
    type Output = Duration;

    fn add(self, other: Duration) -> Duration {
        Duration(self.0.saturating_add(other.0))
    }
}

impl AddAssign for Duration {
    fn add_assign(&mut self, other: Duration) {
        *self = *self + other;
    }
}

impl Sub for Duration {
    type Output = Duration;

    fn sub(self, other: Duration) -> Duration {
        Duration(self.0.saturating_sub(other.0))
    }
}

/// The units of durations in output, longest first.
const UNITS: [(&str, u64); 4] = [
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// Returns the nanoseconds of a unit in any case. The two micro signs are U+00B5 and U+03BC.
fn unit_nanos(unit: &str) -> Option<u64> {
    Some(match &*unit.to_ascii_lowercase() {
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000_000_000,
        "m" | "min" | "mins" | "minute" | "minutes" => 60_000_000_000,
        "s" | "sec" | "secs" | "second" | "seconds" => 1_000_000_000,
        "ms" | "msec" | "millis" | "millisecond" | "milliseconds" => 1_000_000,
        "us" | "\u{b5}s" | "\u{3bc}s" | "usec" | "microsecond" | "microseconds" => 1_000,
        "ns" | "nsec" | "nanosecond" | "nanoseconds" => 1,
        _ => return None,
    })
}

/// The end of a message about a duration that overflows.
const TOO_LONG: &str = "is longer than a run can be";

/// Returns the nanoseconds in a decimal `number` of `scale` nanoseconds. An error is the end of a
/// sentence about the duration.
fn parse_scaled_nanos(number: &str, unit: &str, scale: u64) -> Result<u64, String> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if number.is_empty() || fraction.contains('.') || number.ends_with('.') {
        return Err(format!(
            "has no readable number before its unit: expected for example \"1.5{unit}\""
        ));
    }
    let whole: u64 = format!("0{whole}").parse().map_err(|_| TOO_LONG)?;
    let mut nanos = whole.checked_mul(scale).ok_or(TOO_LONG)?;
    let mut place = scale;
    for digit in fraction.bytes() {
        if !place.is_multiple_of(10) {
            return Err("is finer than a nanosecond".to_owned());
        }
        place /= 10;
        nanos = (nanos.checked_add(u64::from(digit - b'0') * place)).ok_or(TOO_LONG)?;
    }
    Ok(nanos)
}

impl Duration {
    /// Parses a duration such as `"150us"`, `"1.5 s"`, `"1min"` or `"1m30s"`. `"0"` needs no unit.
    ///
    /// # Errors
    /// Returns a message that says what was found and what was expected.
    pub fn parse(text: &str) -> Result<Duration, String> {
        let mut rest = text.trim();
        if rest == "0" {
            return Ok(Duration::ZERO);
        }
        if rest.starts_with('-') {
            return Err(format!(
                "negative duration \"{text}\": a duration is zero or longer"
            ));
        }

        let fail = |why: &str| format!("duration \"{text}\" {why}");
        let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
        let mut total = 0_u64;
        let mut previous_scale = u64::MAX;
        // Each pass consumes one number and its unit.
        loop {
            let (number, tail) = rest.split_at(rest.find(|c| !is_numeric(c)).unwrap_or(rest.len()));
            let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
            let unit = unit.trim();
            let Some(scale) = unit_nanos(unit) else {
                let found = match unit {
                    "" => "no unit".to_owned(),
                    unit => format!("unit \"{unit}\""),
                };
                return Err(fail(&format!(
                    "has {found}: expected a number with one of ns, us, ms, s, m, h, such as \"150us\""
                )));
            };

            if scale >= previous_scale {
                return Err(fail(
                    "has its units out of order: expected for example \"1m30s\"",
                ));
            }

            let nanos = parse_scaled_nanos(number, unit, scale).map_err(|why| fail(&why))?;
            total = total.checked_add(nanos).ok_or_else(|| fail(TOO_LONG))?;
            if tail.is_empty() {
                return Ok(Duration(total));
            }
            rest = tail;
            previous_scale = scale;
        }
    }
}

impl Duration {
    /// Formats the duration in the largest unit that divides it, so that it parses back exactly.
    pub(crate) fn format_exact(self) -> String {
        let (unit, scale) = UNITS
            .iter()
            .find(|(_, scale)| self.0.is_multiple_of(*scale))
            .unwrap_or(&("ns", 1));
        format!("{}{unit}", self.0 / scale)
    }
}

impl Duration {
    /// Appends the duration in the largest unit that fits, truncated to three decimals: `1.25ms`.
    ///
    /// Most trace lines contain one, and this is faster than `Display`.
    pub fn append_to(self, text: &mut String) {
        let (unit, scale) = UNITS
            .iter()
            .find(|(_, scale)| self.0 >= *scale)
            .unwrap_or(&("s", 1_000_000_000));
        text.push_str(itoa::Buffer::new().format(self.0 / scale));
        let mut thousandths = self.0 % scale * 1_000 / scale;
        if thousandths > 0 {
            text.push('.');
        }
        while thousandths > 0 {
            text.push(char::from(b'0' + (thousandths / 100) as u8));
            thousandths = thousandths % 100 * 10;
        }
        text.push_str(unit);
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::with_capacity(16);
        self.append_to(&mut text);
        f.pad(&text)
    }
}

impl Time {
    /// Appends the time in seconds with six decimals: `1.204113s`.
    pub fn append_to(self, text: &mut String) {
        if self == Time::NEVER {
            return text.push_str("never");
        }

        let mut digits = itoa::Buffer::new();
        let micros = self.0 / 1_000;
        text.push_str(digits.format(micros / 1_000_000));
        text.push('.');
        // The added million preserves the leading zeros.
        text.push_str(&digits.format(1_000_000 + micros % 1_000_000)[1..]);
        text.push('s');
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::with_capacity(16);
        self.append_to(&mut text);
        f.pad(&text)
    }
}

impl serde::Serialize for Duration {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&self.format_exact())
    }
}

impl<'de> serde::Deserialize<'de> for Duration {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct DurationVisitor;
        impl serde::de::Visitor<'_> for DurationVisitor {
            type Value = Duration;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a duration as a string with a unit, such as \"150us\" or \"2s\"")
            }

            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Duration, E> {
                Duration::parse(text).map_err(E::custom)
            }

            /// Only zero is the same in every unit.
            fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<Duration, E> {
                match number {
                    0 => Ok(Duration::ZERO),
                    _ => Err(E::invalid_type(
                        serde::de::Unexpected::Unsigned(number),
                        &self,
                    )),
                }
            }
        }
        from.deserialize_any(DurationVisitor)
    }
}

impl schemars::JsonSchema for Duration {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Duration".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "type": "string",
            "pattern": "^(0|([0-9]*\\.?[0-9]+ ?[hHmMsSuUnNµμ][A-Za-z]* ?)+)$",
            "description": "A duration: a number with a unit (ns, us, ms, s, m, h), such as \"150us\"."
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_exactly() {
        assert_eq!(Duration::parse("150us"), Ok(Duration(150_000)));
        assert_eq!(Duration::parse("1.5ms"), Ok(Duration(1_500_000)));
        assert_eq!(Duration::parse("2s"), Ok(Duration(2_000_000_000)));
        assert_eq!(Duration::parse("1m"), Ok(Duration(60_000_000_000)));
        assert_eq!(Duration::parse("0"), Ok(Duration::ZERO));
        for (text, plain) in [
            ("1.5 s", "1500ms"),
            (".5s", "500ms"),
            ("1min", "60s"),
            ("1S", "1s"),
            ("1m30s", "90s"),
            (" 1 hour 2 minutes ", "3720s"),
            ("500µs", "500us"),
        ] {
            assert_eq!(Duration::parse(text), Ok(Duration::parse(plain).unwrap()));
        }
    }

    #[test]
    fn bad_durations_say_what_is_wrong() {
        for (text, part) in [
            ("-5ms", "negative"),
            ("5", "no unit"),
            ("5 months", "unit \"months\""),
            ("1,5s", "unit \",\""),
            ("1m30", "no unit"),
            ("1 500ms", "no unit"),
            ("30s1m", "out of order"),
            ("ms", "no readable number"),
            ("1.2.3ms", "no readable number"),
            ("1.5ns", "finer than a nanosecond"),
            ("99999999999999999999s", "longer than a run"),
            ("", "no unit"),
        ] {
            let error = Duration::parse(text).expect_err(text);
            assert!(error.contains(part), "{text}: {error}");
        }
    }

    #[test]
    fn spans_print_in_the_unit_that_fits() {
        for (span, text) in [
            (Duration(0), "0s"),
            (Duration(950), "950ns"),
            (Duration(1_250_000), "1.25ms"),
            (Duration::secs(2), "2s"),
            (Duration::millis(1_999), "1.999s"),
        ] {
            assert_eq!(span.to_string(), text);
        }
        assert_eq!(Time(1_204_113_999).to_string(), "1.204113s");
    }
}
