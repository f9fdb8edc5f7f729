//! The X.509 certificates of the CA and of the servers (RFC 5280, section 4).

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::LazyLock;

use der::Tag;
use der::asn1::UintRef;
use sha2::{Digest, Sha256};

use crate::asn1::{
    bit_string, encode, explicit, implicit, object_id, octet_string, sequence, set_of_one, tagged,
};
use crate::keys::{AUTHORITY_KEY, FixedKey, SERVER_KEY};

const AUTHORITY_NAME: &str = "Rebound simulation CA - its key is no secret";
const SERVER_NAME: &str = "Rebound simulated server";

/// The certificates cover the dates of simulations, and end soon after them. A copy of the CA that
/// a program has carried outside is therefore expired.
const NOT_BEFORE: &str = "200101000000Z";
const NOT_AFTER: &str = "260401000000Z";

const COMMON_NAME: &str = "2.5.4.3";
const SUBJECT_KEY_IDENTIFIER: &str = "2.5.29.14";
const KEY_USAGE: &str = "2.5.29.15";
const SUBJECT_ALT_NAME: &str = "2.5.29.17";
const BASIC_CONSTRAINTS: &str = "2.5.29.19";
const AUTHORITY_KEY_IDENTIFIER: &str = "2.5.29.35";
const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
const SERVER_AUTH: &str = "1.3.6.1.5.5.7.3.1";
const EC_PUBLIC_KEY: &str = "1.2.840.10045.2.1";
const CURVE_P256: &str = "1.2.840.10045.3.1.7";
const ECDSA_WITH_SHA256: &str = "1.2.840.10045.4.3.2";

/// A host for which a certificate is valid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertifiedHost {
    /// A DNS name, in ASCII.
    Name(String),
    /// An IP address.
    Address(Ipv4Addr),
}

impl CertifiedHost {
    fn general_name(&self) -> Vec<u8> {
        const DNS_NAME: u32 = 2;
        const IP_ADDRESS: u32 = 7;

        match self {
            CertifiedHost::Name(name) => implicit(DNS_NAME, name.as_bytes()),
            CertifiedHost::Address(address) => implicit(IP_ADDRESS, &address.octets()),
        }
    }
}

/// The self-signed certificate of the CA.
pub(crate) static AUTHORITY: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let is_authority = sequence(&[encode(&true)]);
    // The bits `keyCertSign` and `cRLSign`.
    let signs_certificates = bit_string(1, &[0b0000_0110]);

    let extensions = vec![
        critical_extension(BASIC_CONSTRAINTS, &is_authority),
        critical_extension(KEY_USAGE, &signs_certificates),
    ];
    issue(AUTHORITY_NAME, &AUTHORITY_KEY, extensions)
});

/// Issues a certificate for [`SERVER_KEY`].
pub(crate) fn issue_for_server(hosts: &BTreeSet<CertifiedHost>) -> Vec<u8> {
    let names: Vec<_> = hosts.iter().map(CertifiedHost::general_name).collect();

    let extensions = vec![
        extension(SUBJECT_ALT_NAME, &sequence(&names)),
        extension(EXTENDED_KEY_USAGE, &sequence(&[object_id(SERVER_AUTH)])),
    ];
    issue(SERVER_NAME, &SERVER_KEY, extensions)
}

fn issue(subject: &str, key: &FixedKey, mut extensions: Vec<Vec<u8>>) -> Vec<u8> {
    const VERSION_3: u8 = 2;

    // Python 3.13 verifies strictly, and requires both identifiers.
    let own_key = octet_string(&key.identifier());
    let issuer_key = sequence(&[implicit(0, &AUTHORITY_KEY.identifier())]);
    extensions.push(extension(SUBJECT_KEY_IDENTIFIER, &own_key));
    extensions.push(extension(AUTHORITY_KEY_IDENTIFIER, &issuer_key));
    let extensions = sequence(&extensions);

    // Two certificates of one issuer must not share a serial number.
    let hash = Sha256::digest(&extensions);
    let serial_number = UintRef::new(&hash[..16]).expect("it is short");

    let algorithm = sequence(&[object_id(ECDSA_WITH_SHA256)]);
    let validity = [NOT_BEFORE, NOT_AFTER].map(|time| tagged(Tag::UtcTime, time.as_bytes()));
    let public_key = sequence(&[
        sequence(&[object_id(EC_PUBLIC_KEY), object_id(CURVE_P256)]),
        bit_string(0, &key.public_point()),
    ]);
    let contents = sequence(&[
        explicit(0, &encode(&VERSION_3)),
        encode(&serial_number),
        algorithm.clone(),
        distinguished_name(AUTHORITY_NAME),
        sequence(&validity),
        distinguished_name(subject),
        public_key,
        explicit(3, &extensions),
    ]);

    let signature = bit_string(0, &AUTHORITY_KEY.sign_as_der(&contents));
    sequence(&[contents, algorithm, signature])
}

fn distinguished_name(common_name: &str) -> Vec<u8> {
    let text = tagged(Tag::Utf8String, common_name.as_bytes());
    let attribute = sequence(&[object_id(COMMON_NAME), text]);
    sequence(&[set_of_one(&attribute)])
}

fn extension(id: &str, value: &[u8]) -> Vec<u8> {
    sequence(&[object_id(id), octet_string(value)])
}

fn critical_extension(id: &str, value: &[u8]) -> Vec<u8> {
    sequence(&[object_id(id), encode(&true), octet_string(value)])
}
