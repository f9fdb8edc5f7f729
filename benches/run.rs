//! Benchmarks of whole runs, and of a server and a client in isolation. Machines are noisy, so
//! compare only results that were measured back to back.

#[path = "../sim/core/model/tests/isolated_server/mod.rs"]
mod isolated_server;

use std::hint::black_box;
use std::path::Path;
use std::sync::Arc;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_engine::{RandomChooser, StreamId, Time};
use rebound_sim::ScenarioRunner;
use rebound_sim::client::{self, Client, ClientId, ClientSpec, Context, Workload};
use rebound_sim::scenario::{self, Plan};
use rebound_sim::trace::{NoTrace, TraceHasher};
use rebound_sim::valkey::{AddressBook, ClusterSlotsReplies, Command, Reply, WriteId};
use serde_json::json;

use isolated_server::{OLD, ServerEnvironment, behaviour};

/// Runs of one seed, without a trace; the throughput is events.
fn run(criterion: &mut Criterion, name: &str, samples: usize, plan: Plan) {
    let mut runner = ScenarioRunner::new(Arc::new(plan), behaviour());
    let events = runner.run(0, &mut NoTrace).events;
    let mut group = criterion.benchmark_group("run");
    group
        .throughput(Throughput::Elements(events))
        .sample_size(samples);
    group.bench_function(name, |bench| {
        bench.iter(|| black_box(runner.run(0, &mut NoTrace)));
    });
    group.finish();
}

/// 200 clients, ten virtual seconds.
fn two_hundred_clients(criterion: &mut Criterion) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/two-hundred-clients.json");
    let plan = scenario::load(&file).unwrap_or_else(|error| panic!("{error}"));
    run(criterion, "two hundred clients", 20, plan.clone());
    records(criterion, plan);
}

/// Measures a run that stores its records, and hashing them alone. Throughput is in records.
fn records(criterion: &mut Criterion, plan: Plan) {
    let (mut runner, mut records) = (ScenarioRunner::new(Arc::new(plan), behaviour()), Vec::new());
    runner.run(0, &mut records);
    let mut group = criterion.benchmark_group("records");
    group
        .throughput(Throughput::Elements(records.len() as u64))
        .sample_size(20);
    group.bench_function("kept", |bench| {
        bench.iter(|| {
            records.clear();
            runner.run(0, &mut records)
        });
    });
    group.bench_function("hashed", |bench| {
        bench.iter(|| {
            let mut hash = TraceHasher::default();
            for record in &records {
                hash.absorb(record.at, &record.event);
            }
            hash.finish()
        });
    });
    group.finish();
}

/// 10,000 clients with a think time of one second: fewer commands, but a far larger working set.
fn ten_thousand_clients(criterion: &mut Criterion) {
    let config = json!({"maxclients": 100_000});
    let failover = json!({"node": "old", "run": ["FAILOVER TO new 6379 TIMEOUT 10000"]});
    let scenario = json!({
        "name": "ten-thousand-clients",
        "nodes": [
            {"name": "old", "config": config},
            {"name": "new", "replica_of": "old", "config": config},
        ],
        "clients": [{
            "name": "app", "count": 10_000, "start": "old", "library": "warm",
            "workload": {"pace": {"closed": {"workers": 1, "think": "1s"}}},
        }],
        "timeline": [{"at": "1s", "do": {"command": failover}}],
        "phases": {"faults_until": "9s", "load_until": "10s"},
    });
    let plan = scenario::parse(&scenario.to_string(), "ten-thousand-clients.json");
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    run(criterion, "ten thousand clients", 10, plan);
}

/// One turn of a primary, with a GET from each of a hundred connections; the throughput is
/// requests.
fn server_turn(criterion: &mut Criterion) {
    let (mut environment, mut server, clients) = ServerEnvironment::with_primary(100);
    let mut turn = || environment.answers(&mut server, &clients, Command::Get);
    assert_eq!(turn(), 100, "every request is answered");
    let mut group = criterion.benchmark_group("server");
    group.throughput(Throughput::Elements(100));
    group.bench_function("turn with a hundred requests", |bench| {
        bench.iter(&mut turn)
    });
    group.finish();
}

/// A client whose every connection and request succeeds at once.
struct Served {
    client: Client,
    spec: ClientSpec,
    chooser: RandomChooser,
    streams: [StreamId; 2],
    next_write: WriteId,
    addresses: AddressBook,
    topologies: ClusterSlotsReplies,
    now: Time,
    /// Its requested wake-ups, earliest last. It only ever asks for earlier ones.
    wakes: Vec<Time>,
    effects: Vec<client::Effect>,
}

impl Served {
    /// Creates a client that has connected and issued its first command.
    fn new() -> Served {
        let policy = client::preset("warm").expect("a preset").policy();
        let mut chooser = RandomChooser::default();
        let streams = ["workload", "policy"].map(|name| chooser.stream(name));
        chooser.reset(1);
        let mut served = Served {
            client: Client::new(ClientId(0)),
            spec: ClientSpec::new(policy, Workload::default(), 2).expect("sound"),
            chooser,
            streams,
            next_write: WriteId(1),
            addresses: AddressBook::new(["old", "new"].map(|name| (name.to_owned(), 6379))),
            topologies: ClusterSlotsReplies::default(),
            now: Time::ZERO,
            wakes: Vec::new(),
            effects: Vec::new(),
        };
        served.client.reset(AddressBook::of(OLD));
        served.input(client::Input::Start);
        served
    }

    fn handle(&mut self, input: client::Input) {
        let mut context = Context {
            now: self.now,
            chooser: &mut self.chooser,
            workload_stream: self.streams[0],
            policy_stream: self.streams[1],
            next_write: &mut self.next_write,
            addresses: &self.addresses,
            topologies: &self.topologies,
            effects: &mut self.effects,
        };
        self.client.handle(&self.spec, input, &mut context);
    }

    /// Hands the client an input and answers its effects. Returns the number of requests that it
    /// sent.
    fn input(&mut self, input: client::Input) -> u32 {
        self.handle(input);
        let (mut place, mut sent) = (0, 0);
        while let Some(effect) = self.effects.get(place).copied() {
            place += 1;
            match effect {
                client::Effect::Dial(slot, _) => self.handle(client::Input::Connected(slot)),
                client::Effect::Send(slot, request) => {
                    sent += 1;
                    self.handle(client::Input::Reply(slot, request.tag, Reply::Ok));
                }
                client::Effect::WakeAt(at) => self.wakes.push(at),
                client::Effect::Close(_) | client::Effect::Note(_) => {}
            }
        }
        self.effects.clear();
        sent
    }

    /// Wakes the client until it issues a command. Some wake-ups are for stale timeouts.
    fn command(&mut self) {
        loop {
            self.now = self.wakes.pop().expect("a client that goes on");
            if self.input(client::Input::Wake) > 0 {
                return;
            }
        }
    }
}

/// A client's wake-up, its command and the reply.
fn client_command(criterion: &mut Criterion) {
    let mut served = Served::new();
    criterion.bench_function("client/command and reply", |bench| {
        bench.iter(|| served.command());
    });
}

criterion_group!(
    benches,
    two_hundred_clients,
    ten_thousand_clients,
    server_turn,
    client_command
);
criterion_main!(benches);
