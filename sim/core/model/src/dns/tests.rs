//! The resolver's answers over time, and their encoding.

use super::*;

const A: InstanceId = InstanceId::Node(NodeId(0));
const HOST: HostId = HostId(1);
const QUERY: &[u8] = b"id\x01\0\0\x01\0\0\0\0\0\0\x01B\0\0\x01\0\x01";

fn resolver(dns: &str) -> DnsResolver {
    let text = format!(
        r#"{{"name": "dns", "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}],
            "names": [{{"name": "db", "leads_to": "a"}}], "sentinel": {{}}, "dns": {{{dns}}}}}"#
    );
    DnsResolver::new(&Arc::new(
        rebound_scenario::scenario::parse(&text, "dns.json").unwrap(),
    ))
}

fn at(seconds: u64) -> Time {
    Time::ZERO + Duration::secs(seconds)
}

fn addresses(resolver: &mut DnsResolver, seconds: u64, name: &str) -> Vec<u16> {
    let answer = resolver.look_up(at(seconds), HOST, name).unwrap();
    answer.addresses.iter().map(|address| address.0).collect()
}

#[test]
fn a_record_follows_a_move_after_its_delay_and_its_ttl() {
    let mut resolver = resolver(r#""delay": "2s", "ttl": "5s""#);
    resolver.process_moved(at(1), A, Addr(1));
    let seen = [2, 6, 7].map(|seconds| addresses(&mut resolver, seconds, "a"));
    assert_eq!(seen, [[0], [0], [1]]);
    assert_eq!(resolver.take_notes().len(), 1);
}

#[test]
fn a_vanishing_record_omits_dead_processes_and_is_cached_as_absent() {
    let mut resolver = resolver(
        r#""vanish": true, "ttl": "5s", "records": [{"name": "all", "leads_to": "nodes"}]"#,
    );
    resolver.set_running(at(1), A, false);
    assert_eq!(addresses(&mut resolver, 1, "all"), [1]);
    assert!(addresses(&mut resolver, 1, "a").is_empty());
    resolver.set_running(at(2), A, true);
    assert!(addresses(&mut resolver, 5, "a").is_empty());
    assert_eq!(addresses(&mut resolver, 6, "all"), [0, 1]);
    assert_eq!(addresses(&mut resolver, 6, "all"), [1, 0]);
}

#[test]
fn an_entry_of_names_keeps_its_own_address_unless_it_is_a_record() {
    for (dns, expected) in [("", 2), (r#""records": [{"name": "db"}]"#, 1)] {
        let mut resolver = resolver(dns);
        resolver.name_repointed(at(1), 0, &[NodeId(1)]);
        assert_eq!(addresses(&mut resolver, 1, "db"), [expected]);
    }
}

#[test]
fn a_query_may_omit_whole_labels_of_the_domain() {
    let mut resolver = resolver(r#""domain": "pods.example""#);
    for name in ["sentinel-1", "Sentinel-1.pods", "sentinel-1.pods.example."] {
        assert_eq!(addresses(&mut resolver, 0, name), [4]);
    }
    for name in ["", "sentinel", "a.pod", "a.example"] {
        assert!(addresses(&mut resolver, 0, name).is_empty(), "{name}");
    }
}

#[test]
fn datagrams_get_an_address_no_data_or_no_such_name() {
    let mut resolver = resolver(r#""ttl": "30s""#);
    let mut answer = |query: &[u8]| Some(resolver.answer_datagram(at(0), HOST, query)?.1);
    let response = answer(QUERY).unwrap();
    assert_eq!(response[..8], *b"id\x81\x80\0\x01\0\x01");
    assert!(response.ends_with(&[0, 0, 0, 30, 0, 4, 192, 0, 2, 2]));
    let (mut ipv6, mut unknown) = (QUERY.to_vec(), QUERY.to_vec());
    (ipv6[16], unknown[13]) = (28, b'x');
    assert_eq!(answer(&ipv6).unwrap()[3..8], [0x80, 0, 1, 0, 0]);
    assert_eq!(answer(&unknown).unwrap()[3..8], [0x83, 0, 1, 0, 0]);
    assert!((0..QUERY.len()).all(|length| answer(&QUERY[..length]).is_none()));
}

#[test]
fn overlapping_faults_end_one_by_one() {
    let mut resolver = resolver("");
    let slow = DnsFault::Slow(Duration::secs(1));
    for fault in [DnsFault::Down, DnsFault::Down, slow, DnsFault::Removed(0)] {
        resolver.begin_fault(fault);
    }
    resolver.end_fault(DnsFault::Down);
    assert_eq!(resolver.look_up(at(0), HOST, "a"), None);
    resolver.end_fault(DnsFault::Down);
    let answer = resolver.look_up(at(0), HOST, "a").unwrap();
    assert_eq!(
        (answer.latency, answer.addresses.len()),
        (Duration::secs(1), 0)
    );
}

#[test]
fn only_a_failed_lookup_has_the_failure_latency() {
    let mut resolver = resolver(r#""vanish": true, "failure_latency": "4s""#);
    resolver.set_running(at(1), A, false);

    let latencies = ["a", "b"].map(|name| resolver.look_up(at(1), HOST, name).unwrap().latency);
    assert_eq!(latencies, [Duration::secs(4), Duration::ZERO]);
}

#[test]
fn a_record_that_always_resolves_prefers_running_processes() {
    let mut resolver = resolver(
        r#""vanish": true, "records": [{"name": "all", "leads_to": "nodes", "always_resolves": true}]"#,
    );

    resolver.set_running(at(1), A, false);
    assert_eq!(addresses(&mut resolver, 1, "all"), [1]);

    resolver.set_running(at(2), InstanceId::Node(NodeId(1)), false);
    assert_eq!(addresses(&mut resolver, 2, "all"), [0, 1]);
}
