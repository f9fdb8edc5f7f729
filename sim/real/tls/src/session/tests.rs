//! Sessions with a client of rustls. The tests of the command line use the clients of other stacks.

use std::net::Ipv4Addr;

use p256::ecdsa::signature::Verifier;
use p256::ecdsa::{Signature, VerifyingKey};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, ServerName,
    SignatureVerificationAlgorithm, UnixTime, alg_id,
};
use rustls::time_provider::TimeProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, RootCertStore, SupportedProtocolVersion};

use super::*;
use crate::keys::SIGNATURE_SCHEME;
use crate::trust::pem_bundle;

const JANUARY_2026: u64 = 1_767_225_600;
const JULY_2026: u64 = 1_782_864_000;

#[derive(Debug)]
struct EcdsaVerifier;

impl SignatureVerificationAlgorithm for EcdsaVerifier {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(key).unwrap();
        let signature = Signature::from_der(signature).unwrap();
        key.verify(message, &signature).or(Err(InvalidSignature))
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P256
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_SHA256
    }
}

#[derive(Debug)]
struct ClientClock(u64);

impl TimeProvider for ClientClock {
    fn current_time(&self) -> Option<UnixTime> {
        let since_1970 = std::time::Duration::from_secs(self.0);
        Some(UnixTime::since_unix_epoch(since_1970))
    }
}

fn client(version: &'static SupportedProtocolVersion, host: &str, now: u64) -> ClientConnection {
    let mut provider = crypto_provider();
    provider.signature_verification_algorithms = WebPkiSupportedAlgorithms {
        all: &[&EcdsaVerifier],
        mapping: &[(SIGNATURE_SCHEME, &[&EcdsaVerifier])],
    };
    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_slice(&pem_bundle()).unwrap();
    roots.add(authority).unwrap();

    let config = ClientConfig::builder_with_details(provider.into(), Arc::new(ClientClock(now)))
        .with_protocol_versions(&[version])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let host = ServerName::try_from(host.to_owned()).unwrap();
    let mut client = ClientConnection::new(config.into(), host).unwrap();
    client.set_buffer_limit(None);
    client
}

fn server() -> TlsSession {
    let hosts = [
        CertifiedHost::Name("db".to_owned()),
        CertifiedHost::Address(Ipv4Addr::new(192, 0, 2, 1)),
    ];
    TlsAcceptor::new(hosts.into()).accept()
}

fn output_of(client: &mut ClientConnection) -> Vec<u8> {
    let mut bytes = Vec::new();
    while client.wants_write() {
        client.write_tls(&mut bytes).unwrap();
    }
    bytes
}

/// Lets both ends talk until they are silent, while the server echoes. Returns the client's plain text.
fn echo(client: &mut ClientConnection, server: &mut TlsSession) -> Vec<u8> {
    let mut echoed = Vec::new();
    while client.wants_write() {
        let request = server.receive(&output_of(client));
        server.send(&request);

        let output = server.take_output();
        let mut rest = &output[..];
        while !rest.is_empty() && client.read_tls(&mut rest).is_ok() {
            if client.process_new_packets().is_err() {
                break;
            }
            let _ = client.reader().read_to_end(&mut echoed);
        }
    }
    echoed
}

#[test]
fn data_of_many_records_cross_in_both_versions() {
    let data: Vec<u8> = (0..100_000_u32).map(|index| (index % 251) as u8).collect();
    for version in [&TLS12, &TLS13] {
        let mut client = client(version, "db", JANUARY_2026);
        let mut server = server();
        client.writer().write_all(&data).unwrap();

        assert!(echo(&mut client, &mut server) == data, "{version:?}");
        assert_eq!(server.ending(), None);

        client.send_close_notify();
        echo(&mut client, &mut server);
        assert_eq!(server.ending(), Some(&TlsEnding::Closed));
    }
}

#[test]
fn a_certificate_covers_its_hosts_and_the_requested_name() {
    let rejected = TlsEnding::CertificateRejected("BadCertificate".to_owned());
    for (host, ending) in [
        ("192.0.2.1", None),
        ("cache.example.com", None),
        ("192.0.2.2", Some(&rejected)),
    ] {
        let mut server = server();
        echo(&mut client(&TLS13, host, JANUARY_2026), &mut server);

        assert_eq!(server.ending(), ending, "{host}");
        assert_eq!(server.is_handshaking(), ending.is_some(), "{host}");
    }
}

#[test]
fn certificates_expire_after_the_dates_of_simulations() {
    let mut server = server();
    echo(&mut client(&TLS13, "db", JULY_2026), &mut server);

    let expired = TlsEnding::CertificateRejected("CertificateExpired".to_owned());
    assert_eq!(server.ending(), Some(&expired));
}

#[test]
fn the_answer_depends_only_on_the_bytes_of_the_client() {
    let hello = output_of(&mut client(&TLS13, "db", JANUARY_2026));
    assert!(begins_handshake(&hello) && !begins_handshake(b"*1\r\n"));

    let mut at_once = server();
    at_once.receive(&hello);
    let mut bytewise = server();
    for byte in hello.chunks(1) {
        bytewise.receive(byte);
    }

    assert!(!at_once.output().is_empty());
    assert_eq!(at_once.output(), bytewise.output());
}

#[test]
fn a_damaged_or_short_record_ends_the_session_with_an_alert() {
    for version in [&TLS12, &TLS13] {
        for length in [1, 10, 40] {
            let mut server = server();
            echo(&mut client(version, "db", JANUARY_2026), &mut server);

            let record = [vec![23, 3, 3, 0, length], vec![0; length.into()]].concat();
            assert_eq!(server.receive(&record), b"");
            assert!(matches!(server.ending(), Some(TlsEnding::Failed(_))));
            assert!(!server.output().is_empty());
        }
    }
}
