//! `init --cli`: asks a running deployment for its state.
//!
//! The result has the form of a pasted session, so saved and pasted replies take the same path.

#![expect(
    clippy::disallowed_types,
    reason = "real servers time out in real time"
)]

mod child;
mod cli;
mod redact;
mod url;

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use derive_more::Display;
use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_formats::info::member;
use rebound_sim::scenario::MAX_NODES;

use crate::directive::ConfigDirective;
use crate::files::{ClientList, InfoOutput, ONLY_ANNOUNCED, SentinelReplyEntry, parse_pairs};
use crate::source::InputPlace;
pub use cli::CliCommand;
pub use url::is_url;

const DEFAULT_PORT: u16 = 6379;
const TIMEOUT: Duration = Duration::from_secs(10);
/// After this many timeouts in a row, the remaining addresses are probably behind the same firewall.
const MAX_TIMEOUTS: usize = 3;
/// Each Sentinel announces itself every 2 s (`SENTINEL_PUBLISH_PERIOD`, 8.0.1, sentinel.c).
const HELLO_PERIOD: Duration = Duration::from_millis(2_500);

/// The reason why there is no reply.
#[derive(Debug, thiserror::Error)]
pub enum CollectError {
    #[error("a URL needs valkey-cli or redis-cli in PATH")]
    NoCli,
    #[error("expected a program and its arguments, with balanced quotes and no variable in front")]
    Malformed,
    #[error(
        "expected a URL that begins with valkey://, valkeys:// or valkey+sentinel://, or the same with redis"
    )]
    UnknownScheme,
    #[error(
        "expected a URL of the form SCHEME://USER:PASSWORD@HOST:PORT, with %40 for each @ of the password"
    )]
    MalformedUrl,
    #[error("cannot run {0}: {1}")]
    Start(String, std::io::ErrorKind),
    #[error("no reply within {0} s")]
    Timeout(u64),
    #[error("the command printed more than 64 MiB or 200,000 lines for one request")]
    TooLong,
    #[error("the command exited with an error, so its reply may be incomplete")]
    Failed,
    #[error("{0}")]
    Refused(String),
    #[error("the command's output is not the reply of a server")]
    Unrecognized,
    #[error(
        "the command printed no reply; a script must pass its arguments on, as in sh -c 'valkey-cli \"$@\"' sh"
    )]
    NoOutput,
    #[error(
        "no setting matched, perhaps because a shell expanded the *; quote \"$@\" in a script, and use ssh -J for a jump host"
    )]
    ExpandedPattern,
    #[error("a reply has a name or an address with special characters, which is not passed on")]
    UnsafeWord,
    #[error("the command ignores -h and -p, or the address leads to another server")]
    WrongServer,
    #[error("not asked, because there were too many timeouts or too many servers")]
    GaveUp,
    #[error("Sentinels are connected, but none announced its address")]
    SilentSentinels,
    #[error(
        "{ONLY_ANNOUNCED} {0}, so it was not asked; if that Sentinel is yours, add a --cli or a URL for it"
    )]
    UnlistedSentinel(String),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("{host}:{port}")]
struct InstanceAddress {
    host: String,
    port: String,
}

impl InstanceAddress {
    fn new(host: &str, port: &str) -> Option<InstanceAddress> {
        (is_plain_word(host) && port.parse::<u16>().is_ok()).then(|| InstanceAddress {
            host: host.to_owned(),
            port: port.to_owned(),
        })
    }
}

/// Returns whether a word of a reply is safe as an argument, even if the user's command has a shell.
fn is_plain_word(word: &str) -> bool {
    (1..256).contains(&word.len())
        && !word.starts_with('-')
        && word
            .chars()
            .all(|char| char.is_alphanumeric() || "-_.:/@%+=".contains(char))
}

/// A server or Sentinel, and its replies.
struct AskedInstance<'c> {
    cli: &'c CliCommand,
    /// `None` for the command's own server.
    target: Option<InstanceAddress>,
    /// The address by which the others know it.
    name: Option<InstanceAddress>,
    run_id: Option<String>,
    /// The members that it lists, which get the user's credentials.
    neighbours: Vec<InstanceAddress>,
    /// A Sentinel that has announced itself there. Any client can publish such a message, so the
    /// address gets no credentials.
    announced: Option<InstanceAddress>,
    /// Each request with its redacted reply.
    replies: Vec<(String, String)>,
}

impl<'c> AskedInstance<'c> {
    fn new(cli: &'c CliCommand, target: Option<InstanceAddress>) -> Self {
        AskedInstance {
            cli,
            name: target.clone(),
            target,
            run_id: None,
            neighbours: Vec::new(),
            announced: None,
            replies: Vec::new(),
        }
    }

    /// Sends a request. `read` returns the text to keep, and the result.
    fn ask<T>(
        &mut self,
        request: &[&str],
        read: impl FnOnce(&str) -> Option<(String, T)>,
    ) -> Result<T, CollectError> {
        let reply = self.cli.ask(self.target.as_ref(), request, TIMEOUT);
        let (kept, result) = reply
            .and_then(|text| read(&text).ok_or(CollectError::Unrecognized))
            .inspect_err(|error| self.fail(&request.join(" "), error))?;
        self.replies.push((request.join(" "), kept));
        Ok(result)
    }

    fn fail(&mut self, request: &str, error: &CollectError) {
        let name = self
            .target
            .as_ref()
            .map_or(String::new(), |address| format!(" at {address}"));
        self.replies.push((
            request.to_owned(),
            format!("(error) {request}{name}: {error}"),
        ));
    }

    fn info(&mut self) -> Result<InfoOutput, CollectError> {
        let own_port = if self.target.is_none() {
            self.cli.port()
        } else {
            None
        };
        let info = self.ask(&["INFO"], |text| {
            let info = InfoOutput::parse(&InputPlace::default().with_lines(text))?;
            let mut kept = redact::info(text);
            if let Some((dialled, listening)) = own_port.zip(info.number("tcp_port"))
                && u64::from(dialled) != listening
            {
                kept += &format!("\n{}:{dialled}", InfoOutput::DIALLED_PORT);
            }
            Some((kept, info))
        })?;
        self.run_id = info.get("run_id").map(str::to_owned);
        Ok(info)
    }

    fn sentinel(&mut self, words: &[&str]) -> Vec<SentinelReplyEntry> {
        let read = |text: &str| {
            let pairs: Vec<ConfigDirective> = parse_pairs(text)?;
            Some((
                redact::pairs(&pairs),
                SentinelReplyEntry::split(&pairs).collect(),
            ))
        };
        self.ask(&[&["SENTINEL"], words].concat(), read)
            .unwrap_or_default()
    }

    fn learn(&mut self, request: &str, host: &str, port: &str) {
        match InstanceAddress::new(host, port) {
            Some(address) => self.neighbours.push(address),
            None => self.fail(request, &CollectError::UnsafeWord),
        }
    }
}

/// A breadth-first search of a deployment.
#[derive(Default)]
struct Collector<'c> {
    instances: Vec<AskedInstance<'c>>,
    queue: VecDeque<InstanceAddress>,
    seen: BTreeSet<InstanceAddress>,
    passwords: Vec<String>,
    /// The name of the monitored primary.
    service: Option<String>,
    /// Whether a Sentinel or a cluster node has listed the members.
    has_topology: bool,
    has_subscribed: bool,
    timeouts: usize,
}

/// Returns the replies of the commands' servers and of the members that they list, without secrets.
/// `announce` is told of each server before it is asked.
///
/// # Errors
/// If the own server of a command does not answer `INFO`.
pub fn collect(
    commands: &[CliCommand],
    service: Option<&str>,
    announce: &dyn Fn(&str),
) -> Result<String, CollectError> {
    let named_by_url = commands.iter().find_map(|cli| cli.service.clone());
    let mut collector = Collector {
        service: service.map(str::to_owned).or(named_by_url),
        ..Collector::default()
    };

    for cli in commands {
        announce("the server of your command");
        let mut instance = AskedInstance::new(cli, None);
        let mut info = instance.info();
        // A URL can list several hosts. The first one that answers is enough.
        for fallback in &cli.fallbacks {
            if info.is_ok() {
                break;
            }
            instance = AskedInstance::new(fallback, None);
            info = instance.info();
        }
        collector.add(instance, &info?);
    }

    // Each visit may add the servers that it learns of to the queue.
    while let Some(address) = collector.queue.pop_front() {
        collector.visit(&address, commands, announce);
    }

    let mut text = String::new();
    for instance in &mut collector.instances {
        if let Some(address) = instance.announced.take()
            && !collector.has_topology
        {
            let error = CollectError::UnlistedSentinel(address.to_string());
            instance.fail("SUBSCRIBE", &error);
        }

        let prompt = instance
            .name
            .as_ref()
            .map_or("server".to_owned(), InstanceAddress::to_string);
        for (request, reply) in &instance.replies {
            text += &format!("{prompt}> {request}\n{reply}\n");
        }
    }
    Ok(text)
}

impl<'c> Collector<'c> {
    /// Tries the commands in turn, because Sentinels often have a password of their own.
    fn visit(
        &mut self,
        address: &InstanceAddress,
        commands: &'c [CliCommand],
        announce: &dyn Fn(&str),
    ) {
        let mut failed = None;
        for cli in commands {
            let mut instance = AskedInstance::new(cli, Some(address.clone()));
            if self.timeouts >= MAX_TIMEOUTS * commands.len() || self.instances.len() > MAX_NODES {
                instance.fail("INFO", &CollectError::GaveUp);
            } else {
                announce(&address.to_string());
                match instance.info() {
                    Ok(info) => return self.add(instance, &info),
                    Err(error) => {
                        self.timeouts += usize::from(matches!(error, CollectError::Timeout(_)))
                    }
                }
            }
            failed.get_or_insert(instance);
        }
        self.instances.extend(failed);
    }

    fn add(&mut self, mut instance: AskedInstance<'c>, info: &InfoOutput) {
        self.timeouts = 0;
        match self
            .instances
            .iter_mut()
            .find(|known| known.run_id.is_some() && known.run_id == instance.run_id)
        {
            Some(known)
                if instance
                    .target
                    .as_ref()
                    .is_some_and(|address| known.neighbours.contains(address)) =>
            {
                instance.replies.clear();
                instance.fail("INFO", &CollectError::WrongServer);
            }
            Some(known) => return known.name = known.name.take().or(instance.name),
            None if info.is_sentinel() => self.read_sentinel(&mut instance),
            None => self.read_server(&mut instance, info),
        }
        self.queue.extend(
            instance
                .neighbours
                .iter()
                .filter(|address| self.seen.insert((*address).clone()))
                .cloned(),
        );
        self.instances.push(instance);
    }

    /// Asks a server for its settings and clients, and learns the addresses of the other members of
    /// its deployment.
    fn read_server(&mut self, instance: &mut AskedInstance<'_>, info: &InfoOutput) {
        // `ask` records a failure among the replies, and the import reports it from there.
        let _ = instance.ask(&["CONFIG", "GET", "*"], |text| {
            let settings = parse_pairs(text).filter(|pairs| !pairs.is_empty())?;
            Some((redact::settings(settings, &mut self.passwords), ()))
        });

        let began = Instant::now();
        let clients = instance.ask(&["CLIENT", "LIST"], |text| {
            ClientList::parse(&InputPlace::default().with_lines(text))
                .map(|list| (list.to_string(), list))
        });

        if info.is_cluster() {
            return self.read_cluster(instance);
        }

        if let Some((host, port)) = info.get("master_host").zip(info.get("master_port")) {
            instance.learn("INFO", host, port);
        }
        let replicas = info
            .list("slave")
            .filter_map(|entry| member(entry, "ip").zip(member(entry, "port")));
        for (host, port) in replicas {
            instance.learn("INFO", host, port);
        }

        // Listen for Sentinels at most once, and not if the list of clients shows none.
        let has_sentinels = clients.ok().map(|list| list.has_sentinels);
        if has_sentinels != Some(false) && !self.has_topology && !self.has_subscribed {
            self.has_subscribed = true;
            // The command itself may take seconds to start, as the time of `CLIENT LIST` shows.
            match self.find_sentinels(instance, HELLO_PERIOD + 2 * began.elapsed()) {
                Ok(()) if instance.announced.is_none() && has_sentinels.is_some() => {
                    instance.fail("SUBSCRIBE", &CollectError::SilentSentinels)
                }
                Ok(()) => {}
                Err(error) => instance.fail("SUBSCRIBE", &error),
            }
        }
    }

    /// Listens for the Sentinels' announcements, which name the service and have their ports.
    fn find_sentinels(
        &mut self,
        instance: &mut AskedInstance<'_>,
        time: Duration,
    ) -> Result<(), CollectError> {
        let messages = instance.cli.ask(
            instance.target.as_ref(),
            &["SUBSCRIBE", "__sentinel__:hello"],
            time,
        )?;

        let distinct: BTreeSet<&str> = messages.split(['"', '\n']).collect();
        for text in distinct {
            let fields: Vec<&str> = text.split(',').collect();
            if let [host, port, _, _, service, _, _, _] = fields[..]
                && let Some(address) = InstanceAddress::new(host, port)
            {
                self.service.get_or_insert(service.to_owned());
                instance.announced.get_or_insert(address);
            }
        }
        Ok(())
    }

    fn read_cluster(&mut self, instance: &mut AskedInstance<'_>) {
        if self.has_topology {
            return;
        }
        let Ok(table) = instance.ask(&["CLUSTER", "NODES"], |text| {
            Some((text.trim().to_owned(), text.to_owned()))
        }) else {
            return;
        };
        self.has_topology = true;
        for line in table
            .lines()
            .filter_map(|line| ClusterNodesLine::parse(line.trim()))
        {
            let Some((host, port)) = line.address() else {
                continue;
            };
            if line.flags().any(|flag| flag == "myself") {
                instance.name = InstanceAddress::new(host, &port.to_string());
            } else if !line
                .flags()
                .any(|flag| matches!(flag, "noaddr" | "handshake"))
            {
                instance.learn("CLUSTER NODES", host, &port.to_string());
            }
        }
    }

    /// Asks a Sentinel about the service, which is its first one if none is known yet. Only the
    /// first Sentinel that monitors the service is asked for the replicas and the other Sentinels.
    fn read_sentinel(&mut self, instance: &mut AskedInstance<'_>) {
        let mut entries = match &self.service {
            Some(name) if is_plain_word(name) => instance.sentinel(&["MASTER", name]),
            Some(_) | None => instance.sentinel(&["MASTERS"]),
        };
        entries.retain(|entry| {
            self.service.get_or_insert(entry.get("name").to_owned()) == entry.get("name")
        });

        if entries.is_empty() || self.has_topology {
            return;
        }
        let Some(name) = &self.service else {
            return;
        };
        self.has_topology = true;
        if is_plain_word(name) {
            for list in ["REPLICAS", "SENTINELS"] {
                entries.extend(instance.sentinel(&[list, name]));
            }
        } else {
            instance.fail("SENTINEL", &CollectError::UnsafeWord);
        }

        for entry in entries {
            instance.learn("SENTINEL", entry.get("ip"), entry.get("port"));
        }
    }
}
