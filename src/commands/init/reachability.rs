//! Finds the settings that keep other machines from connecting. A scenario cannot express them,
//! because Rebound assigns all addresses.

use super::directive::ConfigDirective;
use super::process::ProcessConfig;

/// Returns a warning if only its own machine can reach `process`.
pub fn warning(process: &ProcessConfig) -> Option<String> {
    let last = |name| process.directives.iter().rfind(|it| it.is(name));
    let with_value = |name, value| last(name).filter(|it| it.value().eq_ignore_ascii_case(value));
    let is_local = |it: &&ConfigDirective| it.value().split(' ').all(is_loopback);
    let has_password = ["requirepass", "user", "aclfile"]
        .into_iter()
        .filter_map(last)
        .any(|it| !it.value().is_empty());
    let (directive, problem) = if let Some(bind) = last("bind").filter(is_local) {
        (
            bind,
            "with only loopback addresses, no other machine can connect. Add the machine's address",
        )
    } else if let Some(mode) = with_value("protected-mode", "yes").filter(|_| !has_password) {
        (
            mode,
            "from 7.0 on, no other machine can connect without a password. Set requirepass",
        )
    } else if let Some(port) =
        with_value("port", "0").filter(|_| with_value("tls-replication", "yes").is_none())
    {
        (
            port,
            "without a plain port, replicas and Sentinels cannot connect. Set tls-replication yes",
        )
    } else {
        let announced = last("replica-announce-ip")
            .or(last("cluster-announce-ip"))
            .filter(is_local)?;
        (
            announced,
            "other machines cannot connect to a loopback address. Announce the machine's address",
        )
    };
    Some(directive.error(&format!(
        "{problem}. The drill assumes that they can connect."
    )))
}

/// Returns whether `address` is a loopback address, with or without a port.
pub fn is_loopback(address: &str) -> bool {
    let address = address.trim_start_matches(['-', '[']);
    ["127.", "::1", "localhost"]
        .iter()
        .any(|it| address.starts_with(it))
}
