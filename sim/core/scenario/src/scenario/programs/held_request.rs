//! The request that `--set hold-request=NUMBER:DURATION` holds back.

use std::str::FromStr;

use derive_more::Display;
use rebound_engine::Duration;
use rebound_server::text::quoted;

/// A request that a test sends late, as if it had slept before it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Display)]
#[display("{number}:{length}")]
pub struct HeldRequest {
    /// Its position among the requests of the test to its own servers, counted from one.
    pub number: u64,
    pub length: Duration,
}

impl HeldRequest {
    /// The key of `--set`.
    pub const KEY: &str = "hold-request";

    /// No test runs for longer.
    const LONGEST: Duration = Duration::secs(3_600);
}

impl FromStr for HeldRequest {
    type Err = String;

    fn from_str(text: &str) -> Result<HeldRequest, String> {
        let malformed = || {
            format!(
                "found {}, expected the number of a request and a duration of up to 1h, such as \
                 57:38ms",
                quoted(text)
            )
        };

        let (number, length) = text.split_once(':').ok_or_else(malformed)?;
        let number: u64 = number.parse().map_err(|_| malformed())?;
        let length = Duration::parse(length).map_err(|_| malformed())?;
        if number == 0 || length > Self::LONGEST {
            return Err(malformed());
        }
        Ok(HeldRequest { number, length })
    }
}
