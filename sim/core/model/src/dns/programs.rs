//! The lookups of programs, which also know each other's names and the hosts of `--map`.

use std::net::Ipv4Addr;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::Addr;

use super::wire::DnsQuestion;
use super::{DnsAnswer, DnsResolver, simulated_ip};

/// The address of the first host of `--map`. It lies above those of the largest address book.
const FIRST_MAPPED_IP: Ipv4Addr = Ipv4Addr::new(198, 18, 128, 1);

/// Returns the IP address of the machine of the program with this index.
pub fn program_ip(program: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(198, 19, 255, 254).to_bits() - program as u32)
}

/// Returns the IP address of a program's name, or of a host name of `--map`.
pub fn command_line_host_ip(plan: &Plan, name: &str) -> Option<Ipv4Addr> {
    let mut groups = plan.groups[plan.programs()?.first_group..].iter();
    if let Some(program) = groups.position(|group| group.name.eq_ignore_ascii_case(name))
        && plan.dns.find(name).is_none()
    {
        return Some(program_ip(program));
    }
    let mut mappings = plan.address_map().iter();
    let index = mappings.position(|mapping| mapping.host.eq_ignore_ascii_case(name))?;
    Some(Ipv4Addr::from_bits(
        FIRST_MAPPED_IP.to_bits() + index as u32,
    ))
}

/// A program's query, with its outcome.
pub(crate) struct AnsweredProgramQuery {
    pub(crate) name: String,
    pub(crate) asks_for_ipv4: bool,
    /// False if the name would not resolve even without faults.
    pub(crate) is_known: bool,
    /// The entry of the address book that the name stands for, if it leads to servers.
    pub(crate) address: Option<Addr>,
    /// The answer and its encoding, unless the resolver is down.
    pub(crate) response: Option<(DnsAnswer, Vec<u8>)>,
}

impl DnsResolver {
    /// Answers a datagram of the program at `host`. Returns `None` if it is no query.
    pub(crate) fn answer_program(
        &mut self,
        now: Time,
        host: HostId,
        query: &[u8],
    ) -> Option<AnsweredProgramQuery> {
        let question = DnsQuestion::parse(query)?;
        let name = &question.name;

        // Hosts of the command line are answered directly, and other names by their records.
        let (address, answer, ips);
        let command_line_ip = command_line_host_ip(&self.plan, name);
        if let Some(ip) = command_line_ip {
            let mut mappings = self.plan.address_map().iter();
            let mapping = mappings.find(|mapping| mapping.host.eq_ignore_ascii_case(name));
            address = mapping.map(|mapping| mapping.target);
            answer = self.latency().map(|latency| DnsAnswer {
                addresses: address.into_iter().collect(),
                ttl: Duration::ZERO,
                latency,
            });
            ips = vec![ip];
        } else {
            address = self.address_named(name);
            answer = self.answer_question(now, host, &question);
            let addresses = answer.iter().flat_map(|answer| &answer.addresses);
            ips = addresses.copied().map(simulated_ip).collect();
        }

        Some(AnsweredProgramQuery {
            asks_for_ipv4: question.asks_for_ipv4,
            is_known: command_line_ip.is_some() || address.is_some(),
            address,
            response: answer.map(|answer| {
                let bytes = question.response(&ips, answer.ttl);
                (answer, bytes)
            }),
            name: question.name,
        })
    }

    fn address_named(&self, name: &str) -> Option<Addr> {
        let index = self.plan.dns.find(name)?;
        let own = self.plan.dns.records[index].address;
        own.or_else(|| self.addresses_at(index, None).first().copied())
    }
}
