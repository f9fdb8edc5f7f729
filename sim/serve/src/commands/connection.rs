//! What a library says when it connects (networking.c, acl.c).

use rebound_sim::valkey::{Addr, Base, Command, ErrorKind, Role};

use super::lookup::wrong_arity;
use super::store::DATABASES;
use super::{Answer, Call, Halt, Mode, Node, integer, native};
use crate::resp::{Frame, Protocol, Word};
use crate::setting::HOST;

/// What a server keeps of a real client's connection, beside what the model keeps.
#[derive(Debug)]
pub(crate) struct Client {
    id: u32,
    /// The address that it dialled, and its own port.
    pub address: Addr,
    pub port: u16,
    name: Option<Word>,
    /// The first name that it was given, by which reports know it.
    pub first_name: Option<Word>,
    pub library: Option<Word>,
    pub version: Option<Word>,
    pub(super) database: u8,
    authenticated: bool,
    pub mode: Mode,
}

impl Client {
    pub(crate) fn new(id: u32, address: Addr, port: u16) -> Client {
        Client {
            id,
            address,
            port,
            name: None,
            first_name: None,
            library: None,
            version: None,
            database: 0,
            authenticated: false,
            mode: Mode::default(),
        }
    }

    /// What it calls itself or, failing that, its library.
    pub(crate) fn label(&self) -> Option<&Word> {
        self.first_name.as_ref().or(self.library.as_ref())
    }

    fn rename(&mut self, name: Option<Word>) {
        self.first_name = self.first_name.take().or_else(|| name.clone());
        self.name = name;
    }
}

impl Call<'_> {
    pub(super) fn auth_required(&self) -> bool {
        self.server.requirepass && !self.client.authenticated
    }

    /// `ACLAuthenticateUser`: the only user is `default`.
    fn authenticate(&mut self, user: &[u8], password: &[u8]) -> Answer {
        let wanted = self.setting.plan.password.as_ref();
        let wanted = wanted.filter(|_| self.server.requirepass);
        if user != b"default" || wanted.is_some_and(|wanted| wanted.as_bytes() != password) {
            let text = "WRONGPASS invalid username-password pair or user is disabled.";
            return Err(Halt::Mistake(text.to_owned()));
        }
        self.client.authenticated = true;
        Ok(Frame::OK)
    }
}

/// `validateClientAttr`. An empty one removes what was there.
fn attribute(what: &str, value: &Word) -> Result<Option<Word>, Halt> {
    if value.iter().all(u8::is_ascii_graphic) {
        Ok((!value.is_empty()).then(|| value.clone()))
    } else {
        Err(Halt::err(format!(
            "{what} cannot contain spaces, newlines or special characters."
        )))
    }
}

pub(super) fn hello(call: &mut Call) -> Answer {
    let protocol = match call.words.get(1).map(Word::integer) {
        None => call.client.mode.protocol,
        Some(Some(2)) => Protocol::Resp2,
        Some(Some(3)) => Protocol::Resp3,
        Some(Some(_)) => {
            return Err(Halt::Mistake(
                "NOPROTO unsupported protocol version".to_owned(),
            ));
        }
        Some(None) => {
            return Err(Halt::err(
                "Protocol version is not an integer or out of range",
            ));
        }
    };
    let (mut login, mut name) = (None, None);
    let mut options = call.words.get(2..).unwrap_or_default();
    while let [option, rest @ ..] = options {
        options = match rest {
            [user, password, rest @ ..] if option.is("auth") => {
                login = Some((user, password));
                rest
            }
            [given, rest @ ..] if option.is("setname") => {
                name = Some(attribute("Client names", given)?);
                rest
            }
            _ => {
                let option = option.quoted();
                return Err(Halt::err(format!(
                    "Syntax error in HELLO option '{option}'"
                )));
            }
        };
    }
    if let Some((user, password)) = login {
        call.authenticate(user, password)?;
    }
    if call.auth_required() {
        let text = "NOAUTH HELLO must be called with the client already authenticated, otherwise \
                    the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the \
                    client and select the RESP protocol version at the same time";
        return Err(Halt::Mistake(text.to_owned()));
    }
    if let Some(name) = name {
        call.client.rename(name);
    }
    call.client.mode.protocol = protocol;
    let is_valkey = call.server.behaviour.base >= Base::V8_0_0Rc1;
    let mut fields = vec![
        (
            "server",
            Frame::text(if is_valkey { "valkey" } else { "redis" }),
        ),
        ("version", Frame::text(call.version())),
        ("proto", Frame::Integer(protocol as i64)),
        ("id", id(call)?),
        ("mode", Frame::text(call.server_mode())),
    ];
    fields.extend(call.server.role.map(|role| match role {
        Role::Primary => ("role", Frame::text("master")),
        Role::Replica => ("role", Frame::text("replica")),
    }));
    fields.push(("modules", Frame::array([])));
    Ok(Frame::Map(fields))
}

pub(super) fn auth(call: &mut Call) -> Answer {
    match call.words {
        [_, _] if !call.server.requirepass => Err(ErrorKind::AuthWithoutPassword.into()),
        [_, password] => call.authenticate(b"default", password),
        [_, user, password] => call.authenticate(user, password),
        _ => Err(ErrorKind::Syntax.into()),
    }
}

pub(super) fn ping(call: &mut Call) -> Answer {
    if call.words.len() > 2 {
        return Err(Halt::Mistake(wrong_arity("ping")));
    }
    let echo = call.words.get(1).cloned().map(Frame::Bulk);
    let mode = &call.client.mode;
    Ok(
        if mode.is_subscriber() && mode.protocol == Protocol::Resp2 {
            Frame::array([Frame::text("pong"), echo.unwrap_or(Frame::text(""))])
        } else {
            echo.unwrap_or(Frame::Status("PONG"))
        },
    )
}

pub(super) fn echo(call: &mut Call, _: &mut Node) -> Answer {
    Ok(Frame::Bulk(call.words[1].clone()))
}

pub(super) fn select(call: &mut Call, _: &mut Node) -> Answer {
    let database = integer(&call.words[1])?;
    let in_cluster = call.setting.plan.cluster.is_some();
    if in_cluster && database != 0 && call.server.behaviour.base < Base::V9_0 {
        return Err(Halt::err("SELECT is not allowed in cluster mode"));
    }
    // One is the default of `cluster-databases` (9.0).
    let databases = if in_cluster { 1 } else { DATABASES.into() };
    if !(0..databases).contains(&database) {
        return Err(Halt::err("DB index is out of range"));
    }
    call.client.database = database as u8;
    Ok(Frame::OK)
}

/// The connection is closed when the reply has arrived.
pub(super) fn quit(_: &mut Call, _: &mut Node) -> Answer {
    Ok(Frame::OK)
}

pub(super) fn reset(call: &mut Call, node: &mut Node) -> Answer {
    node.call(Command::Reset);
    call.client.name = None;
    call.client.database = 0;
    call.client.authenticated = false;
    call.client.mode = Mode::default();
    Ok(Frame::Status("RESET"))
}

pub(super) fn id(call: &mut Call) -> Answer {
    Ok(Frame::number(call.client.id))
}

pub(super) fn setname(call: &mut Call) -> Answer {
    call.client
        .rename(attribute("Client names", &call.words[2])?);
    Ok(Frame::OK)
}

pub(super) fn getname(call: &mut Call) -> Answer {
    Ok(call.client.name.clone().into())
}

pub(super) fn setinfo(call: &mut Call) -> Answer {
    let what = call.words[2].quoted();
    let field = match &*call.words[2].keyword() {
        "lib-name" => &mut call.client.library,
        "lib-ver" => &mut call.client.version,
        _ => return Err(Halt::err(format!("Unrecognized option '{what}'"))),
    };
    *field = attribute(&what, &call.words[3])?;
    Ok(Frame::OK)
}

/// The fields that say who the client is; none of those about buffers.
pub(super) fn info(call: &mut Call) -> Answer {
    let client = &*call.client;
    let [name, library, version] = [&client.name, &client.library, &client.version]
        .map(|word| word.as_ref().map(Word::quoted).unwrap_or_default());
    Ok(Frame::Verbatim(format!(
        "id={} addr={HOST}:{} laddr={} name={name} db={} user=default resp={} lib-name={library} \
         lib-ver={version}\n",
        client.id,
        client.port,
        call.setting.socket(client.address),
        client.database,
        client.mode.protocol as u8,
    )))
}

pub(super) fn capa(call: &mut Call, node: &mut Node) -> Answer {
    if call.words[2..].iter().any(|name| name.is("redirect")) {
        native(node, Command::ClientCapa)
    } else {
        native(node, Command::ClientCapaUnknown)
    }
}
