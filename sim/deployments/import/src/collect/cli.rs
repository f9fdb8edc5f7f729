//! Runs the user's `valkey-cli`, without a shell and with a timeout.

use std::env::split_paths;
use std::process::Command;
use std::time::Duration;

use itertools::Itertools;
use rebound_formats::password_mask::PasswordMask;
use rebound_sim::scenario::{escape, truncate};

use super::child::{OutputEnd, capture};
use super::{CollectError, DEFAULT_PORT, InstanceAddress, is_url, url};
use crate::files::{is_error_reply, is_notice};
use crate::source::is_listed;

/// A command that ends with `valkey-cli` and its options. It has no `Debug`, because it may hold a password.
#[derive(Default)]
pub struct CliCommand {
    words: Vec<String>,
    /// The commands for the further hosts of a URL.
    pub(super) fallbacks: Vec<CliCommand>,
    /// The primary that a URL of Sentinels names.
    pub(super) service: Option<String>,
}

impl CliCommand {
    fn new(words: Vec<String>) -> CliCommand {
        CliCommand {
            words,
            ..CliCommand::default()
        }
    }

    /// Parses the value of `--cli`, or a URL.
    pub fn parse(text: &str) -> Result<CliCommand, CollectError> {
        let first = text.split_whitespace().next().unwrap_or_default();
        if first.contains("://") {
            return CliCommand::for_url(text);
        }
        let mut words = shell_words::split(text)
            .ok()
            .filter(|words| words.first().is_some_and(|program| !program.contains('=')))
            .ok_or(CollectError::Malformed)?;
        // A shell has yet to complete a URL with a variable.
        for word in flatten(&words) {
            if is_url(&word) && (!word.contains('$') || word.matches('@').count() > 1) {
                url::parse(&word)?;
            }
        }
        // A shell would take the first appended word for its own name, and leave it out of "$@".
        if let [.., option, script] = &words[..]
            && is_listed(option, "-*c")
            && let script = script.replace("${", "$")
            && script.contains("$@")
            && !script.contains("$0")
        {
            words.push("sh".to_owned());
        }
        Ok(CliCommand::new(words))
    }

    fn for_url(text: &str) -> Result<CliCommand, CollectError> {
        let (urls, service) = url::parse(text)?;
        let path = std::env::var_os("PATH").unwrap_or_default();
        let is_installed =
            |name: &&str| split_paths(&path).any(|directory| directory.join(name).is_file());
        let program = ["valkey-cli", "redis-cli"].into_iter().find(is_installed);
        let program = program.ok_or(CollectError::NoCli)?;

        let words = |url: &String| vec![program.to_owned(), "-u".to_owned(), url.clone()];
        Ok(CliCommand {
            words: words(&urls[0]),
            fallbacks: urls[1..].iter().map(words).map(CliCommand::new).collect(),
            service,
        })
    }

    /// Returns the TCP port to which the command connects, if its words show that.
    pub(super) fn port(&self) -> Option<u16> {
        let words = flatten(&self.words);
        let cli = words.iter().rposition(|word| is_cli(word));
        if cli.is_none() && count_ssh_hops(&self.words) > 0 {
            // `-p` may be an option of `ssh`.
            return None;
        }

        // A script may have a port of its own.
        let is_installed_cli = cli.is_some_and(|index| !words[index].contains('/'));
        let mut port = is_installed_cli.then_some(DEFAULT_PORT);
        for (option, value) in words[cli.unwrap_or(0)..].iter().tuple_windows() {
            match option.as_str() {
                "-s" => return None,
                "-p" => port = value.parse().ok(),
                "-u" => port = url::port(value),
                _ => {}
            }
        }
        port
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
        let ([output, complaints], end) = capture(&mut self.command(address, request), timeout)
            .map_err(|error| CollectError::Start(self.summarize(&self.words[0]), error.kind()))?;
        // `ssh -tt` and `docker exec -t` merge the two streams.
        let reply = output.lines().filter(|line| !is_notice(line)).join("\n");

        let is_subscription = request[0] == "SUBSCRIBE";
        let has_failed = end == OutputEnd::Failed && !is_subscription;

        if end == OutputEnd::TooLong {
            return Err(CollectError::TooLong);
        }
        if let Some(error) = reply.lines().find(|line| is_error_reply(line)) {
            let error = error.trim_start_matches("(error) ").trim_end_matches('.');
            return Err(CollectError::Refused(self.summarize(error)));
        }
        if end == OutputEnd::TimedOut && !is_subscription {
            return Err(CollectError::Timeout(timeout.as_secs()));
        }

        // Without a reply, standard error may say why. After a failure, even a notice will do.
        if reply.trim().is_empty() || has_failed {
            let is_complaint = |line: &&str| !is_notice(line) && !line.trim().is_empty();
            let mut complaint = complaints.lines().find(is_complaint);
            if complaint.is_none() && has_failed {
                complaint = complaints.lines().last();
            }
            return Err(match complaint {
                Some(line) => CollectError::Refused(self.summarize(line.trim_end_matches('.'))),
                None if has_failed => CollectError::Failed,
                None => CollectError::NoOutput,
            });
        }

        // `CONFIG GET *` matches every setting, unless a shell on the way has expanded the `*`.
        if request.contains(&"*") && reply.trim_start().starts_with("(empty ") {
            return Err(CollectError::ExpandedPattern);
        }
        Ok(reply)
    }

    fn command(&self, address: Option<&InstanceAddress>, request: &[&str]) -> Command {
        let mut words = self.words.clone();
        // With a socket, `valkey-cli` ignores `-h` or takes its value for the path.
        if address.is_some()
            && let Some(cli) = words.iter().rposition(|word| is_cli(word))
            && let Some(socket) = (cli..words.len() - 1).find(|at| words[*at] == "-s")
        {
            words.drain(socket..socket + 2);
        }

        let target = address.map(|address| ["-h", &address.host, "-p", &address.port]);
        let added = target.iter().flatten().chain(&["--no-raw"]).chain(request);
        let mut added: Vec<String> = added.map(ToString::to_string).collect();
        // Each `ssh` joins its arguments for a remote shell, which would expand the `*` of `CONFIG GET`.
        for _ in 0..count_ssh_hops(&words) {
            added = added
                .iter()
                .map(|word| shell_words::quote(word).into())
                .collect();
        }

        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).args(added);
        command
    }

    /// Returns a line for a message, without the passwords of the command.
    fn summarize(&self, line: &str) -> String {
        const HARMLESS_OPTIONS: &str = "-h -s -u --user --sni --cacert --cacertdir --cert --key";
        let mut mask = PasswordMask::of_words(&self.words);
        let words = flatten(&self.words);
        let assigned = words.iter().filter_map(|word| word.split_once('='));
        let joined = self.words[0].rsplit_once("-cli");
        for (_, value) in assigned.chain(joined).filter(|(_, value)| value.len() > 3) {
            mask.add(value.trim_start_matches("-a"));
        }

        // After a typing error, any argument of `valkey-cli` without a known meaning may be a password.
        let cli_words = words.iter().skip_while(|word| !is_cli(word));
        for (option, word) in cli_words.tuple_windows() {
            let is_number = is_listed(option, "-p -n -t -r -i") && word.parse::<u16>().is_ok();
            let is_long_option = word.starts_with("--")
                && word
                    .bytes()
                    .all(|byte| byte == b'-' || byte.is_ascii_lowercase());
            let is_short_option = word.starts_with('-') && word.len() == 2;
            let is_option = is_long_option || is_short_option;
            if !is_number && !is_option && !is_listed(option, HARMLESS_OPTIONS) {
                mask.add(word);
            }
        }

        truncate(&escape(mask.apply(&truncate(line, 2_000)).trim()), 200)
    }
}

/// Counts each `ssh` on the way to `valkey-cli`. Another statement of a script may open a tunnel.
fn count_ssh_hops(words: &[String]) -> usize {
    let hops = words.iter().map(|word| {
        let statement = word
            .split([';', '&', '\n'])
            .rfind(|statement| statement.contains("-cli"));
        match statement.and_then(|statement| shell_words::split(statement).ok()) {
            Some(inner) if inner.len() > 1 => count_ssh_hops(&inner),
            Some(_) | None => is_listed(word, "ssh */ssh").into(),
        }
    });
    hops.sum()
}

fn is_cli(word: &str) -> bool {
    is_listed(word, "*valkey-cli *redis-cli")
}

/// Replaces each quoted command that runs `valkey-cli`, such as the script of `sh -c`, by its words.
fn flatten(words: &[String]) -> Vec<String> {
    let expand = |word: &String| match shell_words::split(word) {
        Ok(inner) if inner.len() > 1 && word.contains("-cli") => flatten(&inner),
        Ok(_) | Err(_) => vec![word.clone()],
    };
    words.iter().flat_map(expand).collect()
}
