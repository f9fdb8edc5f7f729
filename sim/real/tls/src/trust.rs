//! The files through which a client trusts the CA.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use der::asn1::AnyRef;
use der::{Decode, Tag, Tagged};

use crate::asn1::{encode, explicit, object_id, octet_string, sequence, set_of_one};
use crate::certificate::AUTHORITY;

const PEM_LINE_CHARS: usize = 64;
const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// A file that is in none of the formats of trusted certificates.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected certificates in PEM or DER, or a trust store in JKS or PKCS #12")]
pub struct UnknownTrustFormat;

/// Returns the CA in PEM.
pub fn pem_bundle() -> Vec<u8> {
    let mut bundle = b"-----BEGIN CERTIFICATE-----\n".to_vec();
    for line in STANDARD
        .encode(&*AUTHORITY)
        .as_bytes()
        .chunks(PEM_LINE_CHARS)
    {
        bundle.extend(line);
        bundle.push(b'\n');
    }
    bundle.extend(b"-----END CERTIFICATE-----\n");
    bundle
}

/// Returns a trust store with only the CA, in PKCS #12 (RFC 7292).
///
/// It has neither encryption nor a MAC, so Java opens it with any password. Java also reads it
/// where it expects JKS, unless `keystore.type.compat` is off.
pub fn java_trust_store() -> Vec<u8> {
    const VERSION: u8 = 3;
    const DATA: &str = "1.2.840.113549.1.7.1";
    const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
    const X509_CERTIFICATE: &str = "1.2.840.113549.1.9.22.1";
    // Java trusts only a certificate that has this attribute.
    const TRUSTED_KEY_USAGE: &str = "2.16.840.1.113894.746875.1.1";
    const ANY_USAGE: &str = "2.5.29.37.0";

    let typed = |id, bytes: &[u8]| sequence(&[object_id(id), explicit(0, &octet_string(bytes))]);
    let is_trusted = sequence(&[
        object_id(TRUSTED_KEY_USAGE),
        set_of_one(&object_id(ANY_USAGE)),
    ]);
    let bag = sequence(&[
        object_id(CERTIFICATE_BAG),
        explicit(0, &typed(X509_CERTIFICATE, &AUTHORITY)),
        set_of_one(&is_trusted),
    ]);

    let safe = sequence(&[typed(DATA, &sequence(&[bag]))]);
    sequence(&[encode(&VERSION), typed(DATA, &safe)])
}

/// Returns the contents with which a client's file trusts the CA.
///
/// A PEM file keeps its certificates. Any other loses them, because DER holds only one and a trust
/// store is sealed with a password. If the file is empty, its name decides the format.
///
/// # Errors
/// If the format is unknown.
pub fn add_authority(path: &Path, contents: &[u8]) -> Result<Vec<u8>, UnknownTrustFormat> {
    if contents.trim_ascii().is_empty() {
        return Ok(match path.extension().and_then(|text| text.to_str()) {
            Some("jks" | "keystore" | "p12" | "pfx" | "truststore") => java_trust_store(),
            Some("der") => AUTHORITY.clone(),
            Some(_) | None => pem_bundle(),
        });
    }

    if contents.starts_with(&JKS_MAGIC) {
        return Ok(java_trust_store());
    }
    if let Some(first_member) = first_member_of_sequence(contents) {
        // PKCS #12 begins with its version, and a certificate with its signed part.
        let is_store = first_member == Tag::Integer;
        return Ok(if is_store {
            java_trust_store()
        } else {
            AUTHORITY.clone()
        });
    }

    if !String::from_utf8_lossy(contents).contains("-----BEGIN ") {
        return Err(UnknownTrustFormat);
    }
    // Some clients read only the first certificate of a file.
    Ok([pem_bundle(), contents.to_vec()].concat())
}

/// Returns the type of the first member, if `bytes` are one sequence in DER.
fn first_member_of_sequence(bytes: &[u8]) -> Option<Tag> {
    let whole = AnyRef::from_der(bytes).ok()?;
    if whole.tag() != Tag::Sequence {
        return None;
    }
    let (first, _) = AnyRef::from_der_partial(whole.value()).ok()?;
    Some(first.tag())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(name: &str, contents: &[u8]) -> Result<Vec<u8>, UnknownTrustFormat> {
        add_authority(Path::new(name), contents)
    }

    #[test]
    fn a_pem_file_keeps_its_certificates() {
        let own = b"# Ours\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
        let added = add("ca.crt", own).unwrap();
        assert!(added.starts_with(&pem_bundle()) && added.ends_with(own));
    }

    #[test]
    fn the_contents_of_a_file_decide_its_format() {
        let other_store = sequence(&[encode(&3_u8), sequence(&[])]);
        let other_certificate = sequence(&[sequence(&[])]);

        assert_eq!(add("a.pem", &JKS_MAGIC), Ok(java_trust_store()));
        assert_eq!(add("a.pem", &other_store), Ok(java_trust_store()));
        assert_eq!(add("a.jks", &other_certificate), Ok(AUTHORITY.clone()));
        assert_eq!(add("a.pem", b"import ssl"), Err(UnknownTrustFormat));
    }

    #[test]
    fn the_name_of_an_empty_file_decides_its_format() {
        assert_eq!(add("ca", b""), Ok(pem_bundle()));
        assert_eq!(add("ca.der", b""), Ok(AUTHORITY.clone()));
        assert_eq!(add("trust.jks", b"\n"), Ok(java_trust_store()));
    }
}
