//! Connection commands such as `HELLO`, `AUTH` and `CLIENT` (networking.c, acl.c).

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use rebound_sim::scenario::AclLogin;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Addr, Base, Command, ErrorKind, MessageId, Role};

use super::lookup::wrong_arity;
use super::store::DATABASES;
use super::{
    CommandCall, CommandError, HandlerResult, Node, ProtocolAndSubscriptions, integer, native,
};
use crate::addresses::AnnouncedAddresses;
use crate::config::{HOST, SessionConfig};
use crate::resp::{Arg, RespFrame, RespVersion};

/// The server's state for a real client's connection, beyond what the model keeps.
#[derive(Debug)]
pub(crate) struct ServerSideClientState {
    id: u32,
    /// The address that the client dialled.
    pub address: Addr,
    /// The address that the connection comes from: loopback, unless it is direct.
    pub ip: Ipv4Addr,
    pub port: u16,
    name: Option<Arg>,
    library: Option<Arg>,
    version: Option<Arg>,
    pub(super) database: u8,
    authenticated: bool,
    user: Arg,
    pub mode: ProtocolAndSubscriptions,
    /// The deliveries of messages that the connection published to itself, while they cross the
    /// network.
    pub own_messages: BTreeMap<MessageId, Vec<RespFrame>>,
}

impl ServerSideClientState {
    pub(crate) fn new(id: u32, address: Addr, port: u16) -> ServerSideClientState {
        ServerSideClientState {
            id,
            address,
            ip: HOST,
            port,
            name: None,
            library: None,
            version: None,
            database: 0,
            authenticated: false,
            user: Arg::new("default"),
            mode: ProtocolAndSubscriptions::default(),
            own_messages: BTreeMap::new(),
        }
    }

    pub(crate) fn announced<'a>(&self, config: &'a SessionConfig) -> AnnouncedAddresses<'a> {
        let is_direct = !self.ip.is_loopback();
        AnnouncedAddresses { config, is_direct }
    }
}

impl CommandCall<'_> {
    pub(super) fn auth_required(&self) -> bool {
        self.server.requirepass && !self.client.authenticated
    }

    /// `ACLAuthenticateUser`. The model has no permissions, so it admits only users who have all.
    fn authenticate(&mut self, user: &[u8], password: &[u8]) -> HandlerResult {
        let text = "WRONGPASS invalid username-password pair or user is disabled.".to_owned();
        let plan = &self.config.plan;
        let login = if user != b"default" {
            plan.acl_login(self.server.process, user, password)
        } else if self.is_default_password(password) {
            AclLogin::Accepted
        } else {
            AclLogin::WrongPassword
        };

        match login {
            AclLogin::Accepted => {
                self.client.authenticated = true;
                self.client.user = Arg::new(user);
                Ok(RespFrame::OK)
            }
            AclLogin::UnknownUser | AclLogin::WrongPassword => Err(CommandError::Usage(text)),
            AclLogin::Restricted => Err(CommandError::Unknown {
                what: "AUTH for a user with ACL restrictions".to_owned(),
                text,
            }),
        }
    }

    fn is_default_password(&self, password: &[u8]) -> bool {
        let plan = &self.config.plan;
        let expected = match self.server.process {
            InstanceId::Node(_) => plan.password.clone(),
            InstanceId::Sentinel(_) => plan.access_of(self.server.process).required_password,
        };
        !self.server.requirepass || expected.is_none_or(|expected| expected.as_bytes() == password)
    }
}

/// `validateClientAttr`. An empty value clears the attribute.
fn attribute(what: &str, value: &Arg) -> Result<Option<Arg>, CommandError> {
    if value.iter().all(u8::is_ascii_graphic) {
        Ok((!value.is_empty()).then(|| value.clone()))
    } else {
        Err(CommandError::err(format!(
            "{what} cannot contain spaces, newlines or special characters."
        )))
    }
}

/// `HELLO [protover [AUTH username password] [SETNAME clientname]]`
pub(super) fn hello(call: &mut CommandCall) -> HandlerResult {
    let protocol = match call.args.get(1).map(Arg::to_integer) {
        None => call.client.mode.protocol,
        Some(Some(2)) => RespVersion::Resp2,
        Some(Some(3)) => RespVersion::Resp3,
        Some(Some(_)) => {
            return Err(CommandError::Usage(
                "NOPROTO unsupported protocol version".to_owned(),
            ));
        }
        Some(None) => {
            return Err(CommandError::err(
                "Protocol version is not an integer or out of range",
            ));
        }
    };

    let mut login = None;
    let mut name = None;
    let mut options = call.args.get(2..).unwrap_or_default();
    while let [option, rest @ ..] = options {
        options = match rest {
            [user, password, rest @ ..] if option.is_keyword("auth") => {
                login = Some((user, password));
                rest
            }
            [given, rest @ ..] if option.is_keyword("setname") => {
                name = Some(attribute("Client names", given)?);
                rest
            }
            _ => {
                let option = option.for_error_message();
                return Err(CommandError::err(format!(
                    "Syntax error in HELLO option '{option}'"
                )));
            }
        };
    }

    // The name and the protocol change only once the client is authenticated.
    if let Some((user, password)) = login {
        call.authenticate(user, password)?;
    }
    if call.auth_required() {
        let text = "NOAUTH HELLO must be called with the client already authenticated, otherwise \
                    the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the \
                    client and select the RESP protocol version at the same time";
        return Err(CommandError::Usage(text.to_owned()));
    }
    if let Some(name) = name {
        call.client.name = name;
    }
    call.client.mode.protocol = protocol;

    let is_valkey = call.server.version.base >= Base::V8_0_0Rc1;
    let server = if is_valkey { "valkey" } else { "redis" };
    let mut fields = vec![
        ("server", RespFrame::text(server)),
        ("version", RespFrame::text(call.version())),
        ("proto", RespFrame::Integer(protocol as i64)),
        ("id", id(call)?),
        ("mode", RespFrame::text(call.server_mode())),
    ];
    // A Sentinel has no role.
    if let Some(role) = call.server.role {
        let role = match role {
            Role::Primary => "master",
            Role::Replica => "replica",
        };
        fields.push(("role", RespFrame::text(role)));
    }
    fields.push(("modules", RespFrame::array([])));
    Ok(RespFrame::Map(fields))
}

pub(super) fn auth(call: &mut CommandCall) -> HandlerResult {
    match call.args {
        [_, _] if !call.server.requirepass => Err(ErrorKind::AuthWithoutPassword.into()),
        [_, password] => call.authenticate(b"default", password),
        [_, user, password] => call.authenticate(user, password),
        _ => Err(ErrorKind::Syntax.into()),
    }
}

pub(super) fn ping(call: &mut CommandCall) -> HandlerResult {
    if call.args.len() > 2 {
        return Err(CommandError::Usage(wrong_arity("ping")));
    }
    let echo = call.args.get(1).cloned().map(RespFrame::Bulk);
    let mode = &call.client.mode;
    if mode.is_subscriber() && mode.protocol == RespVersion::Resp2 {
        let echo = echo.unwrap_or(RespFrame::text(""));
        return Ok(RespFrame::array([RespFrame::text("pong"), echo]));
    }
    Ok(echo.unwrap_or(RespFrame::Status("PONG")))
}

pub(super) fn echo(call: &mut CommandCall, _: &mut Node) -> HandlerResult {
    Ok(RespFrame::Bulk(call.args[1].clone()))
}

pub(super) fn select(call: &mut CommandCall, _: &mut Node) -> HandlerResult {
    let database = integer(&call.args[1])?;
    let in_cluster = call.config.plan.cluster.is_some();
    if in_cluster && database != 0 && call.server.version.base < Base::V9_0 {
        return Err(CommandError::err("SELECT is not allowed in cluster mode"));
    }
    // `cluster-databases` defaults to 1 (9.0).
    let databases = if in_cluster { 1 } else { DATABASES.into() };
    if !(0..databases).contains(&database) {
        return Err(CommandError::err("DB index is out of range"));
    }
    call.client.database = database as u8;
    Ok(RespFrame::OK)
}

/// The bridge closes the connection after delivering the reply.
pub(super) fn quit(_: &mut CommandCall, _: &mut Node) -> HandlerResult {
    Ok(RespFrame::OK)
}

pub(super) fn reset(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    node.call(Command::Reset);
    call.client.name = None;
    call.client.database = 0;
    call.client.authenticated = false;
    call.client.user = Arg::new("default");
    call.client.mode = ProtocolAndSubscriptions::default();
    Ok(RespFrame::Status("RESET"))
}

pub(super) fn id(call: &mut CommandCall) -> HandlerResult {
    Ok(RespFrame::number(call.client.id))
}

pub(super) fn setname(call: &mut CommandCall) -> HandlerResult {
    call.client.name = attribute("Client names", &call.args[2])?;
    Ok(RespFrame::OK)
}

pub(super) fn getname(call: &mut CommandCall) -> HandlerResult {
    Ok(call.client.name.clone().into())
}

pub(super) fn setinfo(call: &mut CommandCall) -> HandlerResult {
    let what = call.args[2].for_error_message();
    let field = match &*call.args[2].to_keyword() {
        "lib-name" => &mut call.client.library,
        "lib-ver" => &mut call.client.version,
        _ => return Err(CommandError::err(format!("Unrecognized option '{what}'"))),
    };
    *field = attribute(&what, &call.args[3])?;
    Ok(RespFrame::OK)
}

/// `CLIENT INFO`, with only the fields that identify the client.
pub(super) fn info(call: &mut CommandCall) -> HandlerResult {
    let client = &*call.client;
    let [name, library, version] = [&client.name, &client.library, &client.version]
        .map(|arg| arg.as_ref().map(Arg::for_error_message).unwrap_or_default());
    Ok(RespFrame::Verbatim(format!(
        "id={} addr={}:{} laddr={} name={name} db={} user={} resp={} lib-name={library} \
         lib-ver={version}\n",
        client.id,
        client.ip,
        client.port,
        call.announced().socket(client.address),
        client.database,
        client.user.for_error_message(),
        client.mode.protocol as u8,
    )))
}

pub(super) fn capa(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    if call.args[2..]
        .iter()
        .any(|name| name.is_keyword("redirect"))
    {
        native(node, Command::ClientCapa)
    } else {
        native(node, Command::ClientCapaUnknown)
    }
}
