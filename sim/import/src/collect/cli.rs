//! Runs the user's `valkey-cli`, without a shell and with a timeout.

use std::process::Command;
use std::time::Duration;

use itertools::Itertools;
use rebound_sim::scenario::{escape, truncate};

use super::child::{OutputEnd, capture};
use super::{CollectError, InstanceAddress};
use crate::files::is_error_reply;
use crate::source::is_listed;

/// Returns whether an input of `init` is the URL of a server.
pub fn is_url(text: &str) -> bool {
    is_listed(text, "redis://* rediss://* valkey://* valkeys://*")
}

/// A command that ends with `valkey-cli` and its options. It has no `Debug`, because it may hold a password.
pub struct CliCommand(Vec<String>);

impl CliCommand {
    /// Parses the value of `--cli`, or a URL.
    pub fn parse(text: &str) -> Result<CliCommand, CollectError> {
        if is_url(text) {
            let path = std::env::var_os("PATH").unwrap_or_default();
            let is_installed = |name: &&str| {
                std::env::split_paths(&path).any(|folder| folder.join(name).is_file())
            };
            let program = ["valkey-cli", "redis-cli"]
                .into_iter()
                .find(is_installed)
                .ok_or(CollectError::NoCli)?;
            // Every release of both programs knows the older scheme.
            let url = text
                .strip_prefix("valkey")
                .map_or(text.to_owned(), |rest| format!("redis{rest}"));
            // `valkey-cli` would take the empty text before the colon for the name of a user.
            return Ok(CliCommand(vec![
                program.to_owned(),
                "-u".to_owned(),
                url.replacen("://:", "://", 1),
            ]));
        }
        let words = shell_words::split(text)
            .ok()
            .filter(|words| words.first().is_some_and(|program| !program.contains('=')));
        words.map(CliCommand).ok_or(CollectError::Malformed)
    }

    /// Returns the reply to `request`. Without an address, the command's own server gets it.
    ///
    /// A subscription never ends, so its reply is whatever has arrived within `timeout`.
    pub(super) fn ask(
        &self,
        address: Option<&InstanceAddress>,
        request: &[&str],
        timeout: Duration,
    ) -> Result<String, CollectError> {
        let target = address
            .into_iter()
            .flat_map(|address| ["-h", &address.host, "-p", &address.port]);
        // `ssh` joins its arguments for a remote shell, which would expand the `*` of `CONFIG GET`.
        let is_remote = self.0.iter().any(|word| is_listed(word, "ssh */ssh"));
        let added = target.chain(["--no-raw"]).chain(request.iter().copied());
        let mut command = Command::new(&self.0[0]);
        command.args(&self.0[1..]).args(added.map(|word| {
            if is_remote {
                shell_words::quote(word).into_owned()
            } else {
                word.to_owned()
            }
        }));
        let ([reply, complaints], end) = capture(&mut command, timeout)
            .map_err(|error| CollectError::Start(self.summarize(&self.0[0]), error.kind()))?;
        if end == OutputEnd::TooLong {
            Err(CollectError::TooLong)
        } else if let Some(error) = reply.lines().find(|line| is_error_reply(line)) {
            Err(CollectError::Refused(self.summarize(
                error.trim_start_matches("(error) ").trim_end_matches('.'),
            )))
        } else if end == OutputEnd::TimedOut && request[0] != "SUBSCRIBE" {
            Err(CollectError::Timeout(timeout.as_secs()))
        } else if reply.trim().is_empty() {
            let complaint = complaints
                .lines()
                .find(|line| !is_listed(line, "Warning:* Defaulted*"));
            Err(complaint.map_or(CollectError::Unrecognized, |line| {
                CollectError::Refused(self.summarize(line))
            }))
        } else {
            Ok(reply)
        }
    }

    /// Returns a line for a message, without the passwords of the command.
    fn summarize(&self, line: &str) -> String {
        let after_option = self
            .0
            .iter()
            .tuple_windows()
            .filter(|(option, _)| is_listed(option, "-a --pass*"))
            .map(|(_, value)| value.as_str());
        let embedded = self
            .0
            .iter()
            .filter_map(|word| match word.rsplit_once('@') {
                Some((login, _)) => login.rsplit([':', '/']).next(),
                None => Some(word.split_once('=')?.1),
            });
        let secrets = after_option
            .chain(embedded)
            .filter(|secret| !secret.is_empty());
        truncate(
            &escape(
                secrets
                    .fold(line.to_owned(), |text, secret| text.replace(secret, "***"))
                    .trim(),
            ),
            200,
        )
    }
}
