//! The directives of one HAProxy frontend or backend. `tests/system/haproxy.py` compares them with HAProxy.

use rebound_engine::Duration;
use rebound_sim::scenario::ProxyHealthCheck;

use crate::network::may_be_port;
use crate::source::is_listed;

/// These only log or report. An `acl` acts through other rules, and error pages need HTTP.
const HARMLESS_KEYWORDS: &str = "acl description errorfile id log log-format log-tag stats";
/// These concern logs or HTTP. Keepalives begin after two hours, and `redispatch` only saves a
/// connection that the drill lets fail.
const HARMLESS_OPTIONS: &str = "*tcpka contstats dontlog* forwardfor http-keep-alive \
    http-server-close httpclose httplog log* redispatch socket-stats tcplog";
/// These concern HTTP, a connection that one side has closed, or the queue above `maxconn`.
const HARMLESS_TIMEOUTS: &str = "client-fin http-keep-alive http-request queue server-fin tarpit";
/// A server keeps its address in a drill, and certificates matter only with `ssl`, an unknown.
const HARMLESS_SERVER_OPTIONS: &str = "ca-file crt id resolve-prefer resolvers sni verify";

/// The options of `server` or `default-server`.
#[derive(Copy, Clone, Default)]
pub(crate) struct ProxyServerOptions {
    pub check: ProxyHealthCheck,
    pub is_checked: bool,
    pub is_backup: bool,
}

/// The state of a section after some of its lines.
#[derive(Default)]
pub(crate) struct ProxySettings {
    pub servers: Vec<((String, String), ProxyServerOptions)>,
    /// The host and port of each `server-template`. The port is empty for an SRV record.
    pub templates: Vec<(String, String)>,
    /// Whether the address of a `server` has no valid port.
    pub lacks_port: bool,
    /// `default-server` applies only to the servers that follow it.
    server_defaults: ProxyServerOptions,
    pub check_timeout: Option<Duration>,
    pub client_timeout: Option<Duration>,
    pub connect_timeout: Option<Duration>,
    pub server_timeout: Option<Duration>,
    pub tunnel_timeout: Option<Duration>,
    pub retries: Option<u8>,
    pub connection_limits: Vec<u64>,
    pub prefers_first: bool,
    /// `option tcp-check`, without which HAProxy ignores the rules.
    pub uses_rules: bool,
    /// `option redis-check`
    pub sends_ping: bool,
    /// The commands that the rules send.
    pub requests: Vec<String>,
    pub rejects_replicas: bool,
}

/// Parses a time, whose default unit is the millisecond.
fn time(text: &str) -> Option<Duration> {
    let days = text
        .strip_suffix('d')
        .and_then(|days| days.parse::<u16>().ok());
    let plain = Duration::parse(&format!("{text}ms")).or(Duration::parse(text));
    (days.map(|days| Duration::secs(86_400 * u64::from(days)))).or(plain.ok())
}

/// Returns the constant part of the replies of a primary and of a replica.
fn replies_to(request: &str) -> Option<[&'static str; 2]> {
    match &*request.to_ascii_lowercase() {
        "ping" => Some(["+PONG\r\n"; 2]),
        "info" | "info replication" => Some(["role:master\r\n", "role:slave\r\nmaster_host:"]),
        "role" => Some(["master\r\n", "slave\r\n"]),
        other => (other == "quit" || other.starts_with("auth ")).then_some(["+OK\r\n"; 2]),
    }
}

impl ProxySettings {
    /// Applies a line, or returns the keyword that is not understood.
    pub(crate) fn apply<'w>(&mut self, words: &[&'w str]) -> Result<(), &'w str> {
        let keyword = words[0];

        match *words {
            ["server", _, address, ref options @ ..] => self.add_server(address, options)?,
            ["server-template", _, range, address, ref options @ ..] => {
                let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
                self.templates.push((host.to_owned(), port.to_owned()));
                let (first, last) = range.split_once('-').unwrap_or(("1", range));
                let [first, last] =
                    [first, last].map(|number| number.parse::<u8>().or(Err(keyword)));
                let (options, result) = self.read_options(options);
                // DNS supplies the addresses of these servers, so they stay empty.
                for _ in first?..=last? {
                    self.servers.push((Default::default(), options));
                }
                result?;
            }
            ["default-server", ref options @ ..] => {
                let (options, result) = self.read_options(options);
                self.server_defaults = options;
                result?;
            }
            ["timeout", kind, _] if is_listed(kind, HARMLESS_TIMEOUTS) => {}
            ["timeout", kind, value] => self.set_timeout(kind, value).ok_or(keyword)?,
            ["bind", _, ref flags @ ..] if are_harmless_on_bind(flags) => {}
            ["retries", count] => self.retries = Some(count.parse().or(Err(keyword))?),
            ["maxconn", count] => self.connection_limits.push(count.parse().or(Err(keyword))?),
            ["balance", method] if is_listed(method, "first leastconn roundrobin static-rr") => {
                self.prefers_first = method == "first"
            }
            ["option", "tcp-check"] if !self.sends_ping => self.uses_rules = true,
            ["option", "redis-check"] if !self.uses_rules => self.sends_ping = true,
            ["option", name, ..] | ["no", "option", name] if !is_listed(name, HARMLESS_OPTIONS) => {
                return Err(name);
            }
            ["tcp-check", ref rule @ ..] => self.add_rule(rule).ok_or(keyword)?,
            ["option", ..] | ["no", "option" | "log", ..] | ["mode", "tcp"] => {}
            _ if is_listed(keyword, HARMLESS_KEYWORDS) => {}
            _ => return Err(keyword),
        }
        Ok(())
    }

    /// Adds a server, even if one of its `options` is not understood. The error is that option.
    fn add_server<'w>(&mut self, address: &str, options: &[&'w str]) -> Result<(), &'w str> {
        self.lacks_port |= !address.contains([':', '$']) || address.ends_with(':');
        let address = address
            .trim_start_matches("ipv4@")
            .trim_start_matches("ipv6@");
        let (host, port) = address.rsplit_once(':').unwrap_or((address, "6379"));
        // The last colon can belong to a variable's default value.
        self.lacks_port |= !may_be_port(port) && !address.contains('$');

        let address = (host.trim_matches(['[', ']']).to_owned(), port.to_owned());
        let (options, result) = self.read_options(options);
        self.servers.push((address, options));
        result
    }

    /// Sets a timeout, for which zero means none. Returns `None` if it is not simulated.
    fn set_timeout(&mut self, kind: &str, value: &str) -> Option<()> {
        let limit = Some(time(value)?).filter(|limit| *limit > Duration::ZERO);
        let is_short = limit.is_some_and(|limit| limit < Duration::secs(2));
        match kind {
            // A drill never closes a connection to a healthy server between two requests.
            "client" | "server" | "tunnel" if is_short => return None,
            "check" => self.check_timeout = limit,
            "client" => self.client_timeout = limit,
            "connect" => self.connect_timeout = limit,
            "server" => self.server_timeout = limit,
            "tunnel" => self.tunnel_timeout = limit,
            _ => return None,
        }
        Some(())
    }

    /// Adds a rule of `tcp-check`, if a healthy primary is certain to pass it.
    fn add_rule(&mut self, rule: &[&str]) -> Option<()> {
        let last = self.requests.last();
        match *rule {
            [ref rest @ .., "comment", _] => self.add_rule(rest),
            [] => Some(()),
            ["connect"] => last.is_none().then_some(()),
            ["send", text] if !last.is_some_and(|request| request.eq_ignore_ascii_case("quit")) => {
                let request = text.strip_suffix('\n')?.trim_ascii_end();
                self.requests.push(request.to_owned());
                let is_understood = replies_to(request).is_some() && !request.contains('\n');
                is_understood.then_some(())
            }
            ["expect", "string", text] | ["expect", "rstring", text @ "role:master"] => {
                let [primary, replica] = replies_to(last?)?.map(|reply| reply.contains(text));
                self.rejects_replicas |= !replica;
                primary.then_some(())
            }
            // An error reply passes a negated rule too, so this is only the best guess.
            _ => {
                self.rejects_replicas |= rule.iter().any(|word| word.contains("role:"));
                None
            }
        }
    }

    /// Returns the options of a server, and the first that is not understood.
    fn read_options<'w>(&mut self, words: &[&'w str]) -> (ProxyServerOptions, Result<(), &'w str>) {
        let has_resolvers = words.contains(&"resolvers");
        let mut server = self.server_defaults;
        let mut result = Ok(());
        let mut words = words.iter();
        while let Some(&option) = words.next() {
            let mut apply = || {
                match option {
                    "check" | "no-check" => server.is_checked = option == "check",
                    "backup" | "no-backup" => server.is_backup = option == "backup",
                    "inter" => server.check.every = time(words.next()?)?,
                    "rise" => server.check.rise = words.next()?.parse().ok()?,
                    "fall" => server.check.fall = words.next()?.parse().ok()?,
                    "maxconn" => self.connection_limits.push(words.next()?.parse().ok()?),
                    "on-marked-down" if *words.next()? == "shutdown-sessions" => {
                        server.check.closes_connections = true
                    }
                    "init-addr" if words.next()?.contains("libc") || has_resolvers => {}
                    // Any other weight only divides the connections among the healthy servers.
                    "weight" if words.next()?.parse::<u16>().ok()? > 0 => {}
                    _ if is_listed(option, HARMLESS_SERVER_OPTIONS) => _ = words.next()?,
                    _ => return None,
                }
                Some(())
            };
            result = result.and(apply().ok_or(option));
        }
        (server, result)
    }
}

/// Returns whether the options of a `bind` line leave every client able to connect as usual.
fn are_harmless_on_bind(options: &[&str]) -> bool {
    let mut rest = options;
    while let ["tfo" | "v4v6", tail @ ..] | ["id" | "name", _, tail @ ..] = rest {
        rest = tail;
    }
    rest.is_empty()
}
