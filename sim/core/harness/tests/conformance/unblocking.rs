//! The three rules for blocked clients: disconnected at the demotion, disconnected at the
//! completion (PR 848), and redirected at the completion (PR 2329).

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, ErrorKind, FailoverState, NodeId, Redirect, Reply, Role, WriteId,
};

use rebound_harness::{A, B, C, ClientHandle, Harness};

const RULES: [&str; 3] = ["8.0.1", "unblock-at-completion", "redirect-at-completion"];
const AT_COMPLETION: [&str; 2] = ["unblock-at-completion", "redirect-at-completion"];

const WAIT: Command = Command::Wait {
    replicas: 3,
    timeout_ms: 0,
};
const UNBLOCKED: Option<Reply> = Some(Reply::Error(ErrorKind::Unblocked));

fn blpop(write: u32) -> Command {
    Command::BlPop {
        key: 7,
        timeout_ms: 0,
        write: WriteId(write),
    }
}

/// One client of each kind, blocked at A.
struct Blocked {
    plain: ClientHandle,
    capa: ClientHandle,
    /// With the capability, after READONLY.
    reader: ClientHandle,
    /// After READONLY, without the capability.
    plain_reader: ClientHandle,
    plain_wait: ClientHandle,
    capa_wait: ClientHandle,
    reader_wait: ClientHandle,
}

impl Blocked {
    /// The blocked clients are served in the order `plain`, `capa`, `reader`, `plain_reader`.
    fn at_a(harness: &mut Harness) -> Blocked {
        let clients = Blocked {
            plain: harness.connect(A),
            capa: harness.capa(A),
            reader: harness.capa(A),
            plain_reader: harness.connect(A),
            plain_wait: harness.connect(A),
            capa_wait: harness.capa(A),
            reader_wait: harness.capa(A),
        };
        for client in [clients.reader, clients.plain_reader, clients.reader_wait] {
            assert_eq!(harness.ask(client, Command::ReadOnly), Some(Reply::Ok));
        }
        for (number, client) in clients.poppers().into_iter().enumerate() {
            assert_eq!(harness.ask(client, blpop(900 + number as u32)), None);
        }
        for client in clients.waiters() {
            assert_eq!(harness.ask(client, WAIT), None);
        }
        clients
    }

    fn poppers(&self) -> [ClientHandle; 4] {
        [self.plain, self.capa, self.reader, self.plain_reader]
    }

    fn waiters(&self) -> [ClientHandle; 3] {
        [self.plain_wait, self.capa_wait, self.reader_wait]
    }

    fn all(&self) -> Vec<ClientHandle> {
        let mut all = self.poppers().to_vec();
        all.extend(self.waiters());
        all
    }
}

/// A is in `failover-in-progress`, its hand-over connection held; clients were blocked before.
fn in_progress(rule: &str) -> (Harness, Blocked) {
    let mut harness = Harness::new(rule, 2);
    let clients = Blocked::at_a(&mut harness);
    harness.hold(A, B, true);
    assert_eq!(harness.failover(false, None), Some(Reply::Ok));
    // The GETACK that WAIT asks for has moved the offset, so the failover needs the next
    // acknowledgement.
    harness.advance(Duration::millis(1_100));
    assert_eq!(harness.state(A), FailoverState::InProgress);
    (harness, clients)
}

#[track_caller]
fn thrown_out(harness: &mut Harness, client: ClientHandle) {
    assert_eq!(harness.reply(client), UNBLOCKED);
    assert!(!harness.is_open(client));
}

/// Asserts one redirect, from a node whose failover is over, on a connection that stays open.
#[track_caller]
fn redirected(harness: &mut Harness, client: ClientHandle, node: NodeId) {
    let reply = harness.reply(client);
    let Some(Reply::Redirect(Redirect { to, belief, .. })) = reply else {
        panic!("{reply:?}");
    };
    assert_eq!(to, AddressBook::of(node));
    assert_eq!(belief.failover, FailoverState::NoFailover);
    assert_eq!(belief.role, Role::Replica);
    assert_eq!(harness.reply(client), None);
    assert!(harness.is_open(client));
}

#[track_caller]
fn blocked_still(harness: &mut Harness, client: ClientHandle) {
    assert_eq!(harness.reply(client), None);
    assert!(harness.is_open(client));
}

#[test]
fn a_demotion_throws_blocked_clients_out_only_under_the_first_rule() {
    let (mut harness, clients) = in_progress("8.0.1");
    for client in clients.all() {
        thrown_out(&mut harness, client);
    }
    for rule in AT_COMPLETION {
        let (mut harness, clients) = in_progress(rule);
        harness.advance(Duration::secs(30));
        for client in clients.all() {
            blocked_still(&mut harness, client);
        }
    }
}

#[test]
fn a_completion_throws_everybody_out_under_unblock_at_completion() {
    let (mut harness, clients) = in_progress("unblock-at-completion");
    harness.complete();
    for client in clients.all() {
        thrown_out(&mut harness, client);
    }
}

#[test]
fn a_completion_redirects_whom_it_can_under_redirect_at_completion() {
    let (mut harness, clients) = in_progress("redirect-at-completion");
    harness.complete();
    redirected(&mut harness, clients.capa, B);
    // BLPOP writes, so READONLY neither keeps its client here nor spares one without the
    // capability.
    redirected(&mut harness, clients.reader, B);
    for client in [
        clients.plain,
        clients.plain_reader,
        clients.plain_wait,
        clients.capa_wait,
    ] {
        thrown_out(&mut harness, client);
    }
    // WAIT writes nothing.
    blocked_still(&mut harness, clients.reader_wait);
    // A client that follows the redirect blocks at the new primary and is served there.
    let follower = harness.capa(B);
    assert_eq!(harness.ask(follower, blpop(901)), None);
    let pusher = harness.connect(B);
    let push = Command::LPush(7, WriteId(950));
    assert_eq!(harness.ask(pusher, push), Some(Reply::Int(1)));
    assert_eq!(harness.reply(follower), Some(Reply::Array(2)));
}

#[test]
fn an_abort_leaves_clients_blocked_and_a_push_serves_them() {
    for rule in AT_COMPLETION {
        let (mut harness, clients) = in_progress(rule);
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
        served_at_a(&mut harness, &clients);
    }
}

#[test]
fn a_failover_that_breaks_leaves_clients_blocked_and_a_push_serves_them() {
    for rule in AT_COMPLETION {
        let (mut harness, clients) = in_progress(rule);
        // PING, REPLCONF with the address and the remaining REPLCONF pass. Then PSYNC is in flight.
        for _ in 0..3 {
            harness.pass(A, B, true);
        }
        let last = harness.handshake.last().map(|(_, name)| name.as_str());
        assert_eq!(last, Some("PSYNC FAILOVER"));
        harness.cut(A, B);
        served_at_a(&mut harness, &clients);
    }
}

fn served_at_a(harness: &mut Harness, clients: &Blocked) {
    assert_eq!(harness.state(A), FailoverState::NoFailover);
    assert!(harness.is_primary(A) && !harness.is_primary(B));
    for client in clients.all() {
        blocked_still(harness, client);
    }
    let pusher = harness.connect(A);
    for (number, popper) in clients.poppers().into_iter().enumerate() {
        let push = Command::LPush(7, WriteId(950 + number as u32));
        assert_eq!(harness.ask(pusher, push), Some(Reply::Int(1)));
        assert_eq!(harness.reply(popper), Some(Reply::Array(2)));
        assert!(harness.server(A).data().has(WriteId(900 + number as u32)));
    }
}

#[test]
fn a_blocking_command_times_out_in_a_hand_over_that_it_survives() {
    for rule in AT_COMPLETION {
        let mut harness = Harness::new(rule, 2);
        let client = harness.capa(A);
        let pop = Command::BlPop {
            key: 7,
            timeout_ms: 300,
            write: WriteId(900),
        };
        assert_eq!(harness.ask(client, pop), None);
        harness.hold(A, B, true);
        harness.failover(false, None);
        harness.advance(Duration::millis(301));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        assert_eq!(harness.reply(client), Some(Reply::Nil));
        harness.complete();
        blocked_still(&mut harness, client);
    }
}

/// A postponed command has not run yet, so no rule for blocked clients applies to it.
#[test]
fn postponed_clients_are_answered_by_the_gates_alone() {
    for rule in RULES {
        let mut harness = Harness::waiting(rule, None);
        let (plain, capa, popper) = (harness.connect(A), harness.capa(A), harness.capa(A));
        let set = harness.set();
        assert_eq!(harness.ask(plain, set), None);
        assert_eq!(harness.ask(capa, set), None);
        assert_eq!(harness.ask(popper, blpop(900)), None);
        harness.hold(A, B, true);
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        let late = harness.capa(A);
        assert_eq!(harness.ask(late, blpop(901)), None);
        for client in [plain, capa, popper, late] {
            blocked_still(&mut harness, client);
        }
        harness.complete();
        assert_eq!(
            harness.reply(plain),
            Some(Reply::Error(ErrorKind::ReadOnly)),
            "{rule}"
        );
        assert!(harness.is_open(plain));
        for client in [capa, popper, late] {
            redirected(&mut harness, client, B);
        }
    }
}

#[test]
fn what_is_pipelined_behind_is_dropped_with_the_connection_and_read_if_that_stays() {
    for rule in AT_COMPLETION {
        let (mut harness, clients) = in_progress(rule);
        let set = harness.set();
        harness.send(clients.capa, set);
        harness.send(clients.plain, set);
        harness.complete();
        thrown_out(&mut harness, clients.plain);
        assert_eq!(harness.reply(clients.plain), None);
        let first = harness.reply(clients.capa);
        let second = harness.reply(clients.capa);
        let to_b = |reply| matches!(reply, Some(Reply::Redirect(Redirect { to, .. })) if to == AddressBook::of(B));
        if rule == "redirect-at-completion" {
            assert!(to_b(first) && to_b(second), "{first:?}, {second:?}");
        } else {
            assert_eq!((first, second), (UNBLOCKED, None));
        }
        let write = set.write().expect("a write");
        assert!(!harness.server(A).data().has(write) && !harness.server(B).data().has(write));
    }
}

/// REPLICAOF has no outcome to wait for, so every rule applies at once. The address is that of the
/// new primary.
#[test]
fn replicaof_deals_with_blocked_clients_at_once() {
    for rule in RULES {
        let mut harness = Harness::new(rule, 3);
        let clients = Blocked::at_a(&mut harness);
        let admin = harness.connect(A);
        let replicaof = Command::ReplicaOf(Some(AddressBook::of(C)));
        assert_eq!(harness.ask(admin, replicaof), Some(Reply::Ok));
        if rule != "redirect-at-completion" {
            for client in clients.all() {
                thrown_out(&mut harness, client);
            }
            continue;
        }
        redirected(&mut harness, clients.capa, C);
        redirected(&mut harness, clients.reader, C);
        for client in [clients.plain, clients.plain_wait, clients.capa_wait] {
            thrown_out(&mut harness, client);
        }
        blocked_still(&mut harness, clients.reader_wait);
    }
}

/// FAILOVER without TO: the address is that of the replica that was chosen.
#[test]
fn the_redirect_names_whom_the_failover_chose() {
    let mut harness = Harness::new("redirect-at-completion", 3);
    let client = harness.capa(A);
    assert_eq!(harness.ask(client, blpop(900)), None);
    harness.kill(B);
    harness.advance(Duration::secs(1));
    let admin = harness.connect(A);
    let failover = Command::Failover {
        to: None,
        force: false,
        timeout_ms: None,
    };
    assert_eq!(harness.ask(admin, failover), Some(Reply::Ok));
    harness.advance(Duration::millis(1_100));
    assert!(harness.is_primary(C));
    redirected(&mut harness, client, C);
}
