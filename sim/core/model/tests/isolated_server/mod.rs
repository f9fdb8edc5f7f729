//! A server without a world, for tests that count its work.

use rebound_engine::{DefaultChoice, Duration, Time};
use rebound_net::HostId;
use rebound_sim::valkey::{
    AddressBook, Behaviour, Command, Config, ConnSlot, Effect, EventLoopTurn, HostClock, Input,
    MessagePayloadStore, NodeId, RandomSource, Request, RequestTag, Server, ServerStartMode,
};

pub const OLD: NodeId = NodeId(0);

pub fn behaviour() -> &'static Behaviour {
    Behaviour::named("8.0.1").expect("a known behaviour")
}

/// A source of randomness that always returns zero.
struct First;

impl RandomSource for First {
    fn below(&mut self, _: &'static str, _: u64, _: DefaultChoice) -> u64 {
        0
    }
}

/// The environment of a single server.
#[derive(Default)]
pub struct ServerEnvironment {
    config: Config,
    addresses: AddressBook,
    payloads: MessagePayloadStore,
    effects: Vec<Effect>,
}

impl ServerEnvironment {
    /// Creates a machine with a primary that has accepted `clients` connections.
    pub fn with_primary(clients: u32) -> (ServerEnvironment, Server, Vec<ConnSlot>) {
        let mut environment = ServerEnvironment {
            addresses: AddressBook::new([("old".to_owned(), 6379)]),
            ..ServerEnvironment::default()
        };
        environment.config.maxclients = clients;
        let mut server = Server::new(OLD);
        server.reset(OLD);
        let start = ServerStartMode::Earlier {
            phase: Duration::millis(100),
            clock: HostClock::default(),
            in_turn: false,
        };
        environment.with_turn(|turn| server.boot(None, start, turn));
        let accept = |host| server.accept(HostId(host), &environment.config);
        let clients: Vec<ConnSlot> = (1..=clients).filter_map(accept).collect();
        (environment, server, clients)
    }

    /// Runs one turn with a command from each connection, and returns the number of replies.
    pub fn answers(
        &mut self,
        server: &mut Server,
        clients: &[ConnSlot],
        command: impl Fn(u32) -> Command,
    ) -> usize {
        self.effects.clear();
        for (place, client) in (0..).zip(clients) {
            let request = Request {
                tag: RequestTag::command(0),
                command: command(place),
            };
            server.deliver(Input::Request(*client, request));
        }
        self.with_turn(|turn| {
            server.turn(turn);
        });
        let sent = |effect: &&Effect| matches!(effect, Effect::Send(..));
        self.effects.iter().filter(sent).count()
    }

    /// Calls `act` with a [`EventLoopTurn`] at time zero.
    fn with_turn(&mut self, act: impl FnOnce(&mut EventLoopTurn<'_>)) {
        act(&mut self.payloads.turn(
            Time::ZERO,
            &mut self.config,
            behaviour(),
            &self.addresses,
            &mut First,
            &mut self.effects,
        ));
    }
}
