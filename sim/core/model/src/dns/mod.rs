//! The caching DNS resolver that all machines of a run share.
//!
//! The world reports each start, death and move of a process. A record shows the state of its
//! `delay` ago, and the resolver keeps an answer for the record's `ttl`.

mod programs;
mod wire;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::{DnsFault, DnsTarget, Plan};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Addr, AddressBook, NodeId};

pub use self::programs::{command_line_host_ip, program_ip};
use self::wire::DnsQuestion;
use crate::trace::Annotation;
pub use rebound_diagnosis::events::DnsAnswer;

/// Returns the IP address by which real servers know an entry of the plan's address book.
///
/// The addresses come from the ranges that RFC 5737 and RFC 2544 reserve, and exist only in the
/// simulation.
pub fn simulated_ip(addr: Addr) -> Ipv4Addr {
    match addr.0.to_be_bytes() {
        [0, low @ 0..254] => Ipv4Addr::new(192, 0, 2, low + 1),
        [high, low] => Ipv4Addr::new(198, 18, high, low),
    }
}

/// The changes of one property of several subjects, oldest first.
struct ChangeHistory<K, V>(Vec<(Time, K, V)>);

impl<K: Copy + Eq, V> ChangeHistory<K, V> {
    /// Returns the subject's value at `time`, unless it was still the initial one. `None` is a time
    /// before the run.
    fn value_at(&self, subject: K, time: Option<Time>) -> Option<&V> {
        let mut newest_first = self.0.iter().rev();
        let change = newest_first.find(|(at, own, _)| *own == subject && Some(*at) <= time);
        change.map(|(.., value)| value)
    }
}

/// The state of name resolution in one run.
pub struct DnsResolver {
    plan: Arc<Plan>,
    addresses: ChangeHistory<InstanceId, Addr>,
    is_running: ChangeHistory<InstanceId, bool>,
    /// By the index in [`Plan::names`].
    name_targets: ChangeHistory<usize, Vec<NodeId>>,
    faults: Vec<DnsFault>,
    /// The expiry and the addresses of each cached record.
    cache: BTreeMap<usize, (Time, Vec<Addr>)>,
    /// The number of answers for each record, by which its addresses rotate.
    answer_counts: BTreeMap<usize, usize>,
    /// The outcome that each host last had for each name.
    outcomes: BTreeMap<(HostId, String), Option<DnsAnswer>>,
    /// The lines for the story that the world has not taken yet.
    notes: Vec<(HostId, Annotation)>,
}

impl DnsResolver {
    pub(crate) fn new(plan: &Arc<Plan>) -> DnsResolver {
        DnsResolver {
            plan: Arc::clone(plan),
            addresses: ChangeHistory(Vec::new()),
            is_running: ChangeHistory(Vec::new()),
            name_targets: ChangeHistory(Vec::new()),
            faults: Vec::new(),
            cache: BTreeMap::new(),
            answer_counts: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    pub(crate) fn process_moved(&mut self, now: Time, process: InstanceId, to: Addr) {
        self.addresses.0.push((now, process, to));
    }

    /// Shows or hides a process in the records that can vanish.
    pub fn set_running(&mut self, now: Time, process: InstanceId, is_running: bool) {
        if self.plan.dns.is_configured {
            self.is_running.0.push((now, process, is_running));
        }
    }

    pub(crate) fn name_repointed(&mut self, now: Time, name: usize, nodes: &[NodeId]) {
        self.name_targets.0.push((now, name, nodes.to_vec()));
    }

    pub(crate) fn begin_fault(&mut self, fault: DnsFault) {
        self.faults.push(fault);
    }

    pub(crate) fn end_fault(&mut self, fault: DnsFault) {
        if let Some(index) = self.faults.iter().position(|own| *own == fault) {
            self.faults.remove(index);
        }
    }

    /// Returns an annotation for each lookup whose outcome differed from that host's previous one.
    pub(crate) fn take_notes(&mut self) -> Vec<(HostId, Annotation)> {
        std::mem::take(&mut self.notes)
    }

    /// Returns the addresses behind a record at `time`, or before the run.
    fn addresses_at(&self, record: usize, time: Option<Time>) -> Vec<Addr> {
        let record = &self.plan.dns.records[record];
        let mut processes: Vec<InstanceId> = match record.target {
            DnsTarget::Processes(ref all) => all.clone(),
            DnsTarget::Name(name) => {
                let nodes = self.name_targets.value_at(name, time);
                let nodes = nodes.unwrap_or(&self.plan.names[name]).iter().copied();
                nodes.map(InstanceId::Node).collect()
            }
            DnsTarget::LoadBalancer(address) => return vec![address],
        };

        let is_running =
            |process: &InstanceId| self.is_running.value_at(*process, time) != Some(&false);
        let keeps_all = record.always_resolves && !processes.iter().any(is_running);
        if record.vanishes && !keeps_all {
            processes.retain(is_running);
        }

        let address_of = |process| {
            let initial = match process {
                InstanceId::Node(node) => AddressBook::of(node),
                InstanceId::Sentinel(sentinel) => self.plan.sentinel_address(sentinel),
            };
            *self.addresses.value_at(process, time).unwrap_or(&initial)
        };
        processes.into_iter().map(address_of).collect()
    }

    /// Returns the answer for a name before the scenario's time zero.
    pub(crate) fn initial_answer(&self, name: &str) -> DnsAnswer {
        let record = self.plan.dns.find(name);
        DnsAnswer {
            addresses: record.map_or_else(Vec::new, |record| self.addresses_at(record, None)),
            ..DnsAnswer::default()
        }
    }

    /// Returns the time that an answer takes, or `None` if the resolver is down.
    fn latency(&self) -> Option<Duration> {
        (self.faults.iter()).try_fold(Duration::ZERO, |longest, fault| match *fault {
            DnsFault::Down => None,
            DnsFault::Slow(latency) => Some(longest.max(latency)),
            DnsFault::Removed(_) => Some(longest),
        })
    }

    /// Returns a record's expiry and addresses from the cache, which is refreshed if necessary.
    fn cached(&mut self, now: Time, index: usize) -> (Time, Vec<Addr>) {
        if self
            .cache
            .get(&index)
            .is_none_or(|(expiry, _)| *expiry <= now)
        {
            let record = &self.plan.dns.records[index];
            let addresses = if self.faults.contains(&DnsFault::Removed(index)) {
                Vec::new()
            } else {
                let shown = now.nanos().checked_sub(record.delay.as_nanos());
                self.addresses_at(index, shown.map(Time))
            };
            self.cache.insert(index, (now + record.ttl, addresses));
        }
        self.cache[&index].clone()
    }

    /// Like [`look_up`](Self::look_up), but leaves the addresses in the scenario's order.
    fn answer(&mut self, now: Time, name: &str) -> Option<DnsAnswer> {
        let mut latency = self.latency()?;
        let record = self.plan.dns.find(name);
        let (expiry, addresses) = match record {
            Some(record) => self.cached(now, record),
            None => (now, Vec::new()),
        };
        if addresses.is_empty() {
            latency = latency.max(self.plan.dns.failure_latency);
        }

        Some(DnsAnswer {
            addresses,
            ttl: expiry.since(now),
            latency,
        })
    }

    /// Resolves a name for `host`. Returns `None` if no answer ever comes.
    pub fn look_up(&mut self, now: Time, host: HostId, name: &str) -> Option<DnsAnswer> {
        let answer = self.answer(now, name);
        self.note_outcome(host, name, answer.as_ref());
        let mut answer = answer?;
        if let (Some(record), length @ 2..) = (self.plan.dns.find(name), answer.addresses.len()) {
            let count = self.answer_counts.entry(record).or_default();
            answer.addresses.rotate_left(*count % length);
            *count += 1;
        }
        Some(answer)
    }

    /// Answers a UDP query of `host`. Returns the response and its latency, or `None` if there is
    /// no response.
    pub fn answer_datagram(
        &mut self,
        now: Time,
        host: HostId,
        query: &[u8],
    ) -> Option<(Duration, Vec<u8>)> {
        let question = DnsQuestion::parse(query)?;
        let answer = self.answer_question(now, host, &question)?;
        let ips: Vec<Ipv4Addr> = answer.addresses.into_iter().map(simulated_ip).collect();
        Some((answer.latency, question.response(&ips, answer.ttl)))
    }

    fn answer_question(
        &mut self,
        now: Time,
        host: HostId,
        question: &DnsQuestion<'_>,
    ) -> Option<DnsAnswer> {
        if question.asks_for_ipv4 {
            self.look_up(now, host, &question.name)
        } else {
            self.answer(now, &question.name)
        }
    }

    fn note_outcome(&mut self, host: HostId, name: &str, answer: Option<&DnsAnswer>) {
        // The time to live counts down, which is no change of the outcome.
        let without_ttl = |answer| DnsAnswer {
            ttl: Duration::ZERO,
            ..answer
        };
        let outcome = answer.cloned().map(without_ttl);
        let previous = self
            .outcomes
            .insert((host, name.to_owned()), outcome.clone());
        let expected = previous.or_else(|| {
            let initial = self.initial_answer(name);
            (!initial.addresses.is_empty()).then(|| Some(without_ttl(initial)))
        });
        if expected.as_ref() != Some(&outcome) {
            self.notes
                .push((host, Annotation::LookupChanged(name.to_owned(), outcome)));
        }
    }
}

#[cfg(test)]
mod tests;
