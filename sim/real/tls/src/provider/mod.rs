//! A provider of cryptography for rustls that takes nothing from the system.
//!
//! It only adapts the primitives of other crates. It has the one cipher suite that every TLS 1.3
//! client must offer, and its counterpart in TLS 1.2.

mod exchange;
mod hashing;
mod records;

use std::sync::Arc;

use rustls::crypto::tls12::PrfUsingHmac;
use rustls::crypto::tls13::HkdfUsingHmac;
use rustls::crypto::{
    CipherSuiteCommon, CryptoProvider, GetRandomFailed, KeyExchangeAlgorithm, KeyProvider,
    SecureRandom, WebPkiSupportedAlgorithms,
};
use rustls::pki_types::{PrivateKeyDer, UnixTime};
use rustls::sign::SigningKey;
use rustls::time_provider::TimeProvider;
use rustls::{CipherSuite, SupportedCipherSuite, Tls12CipherSuite, Tls13CipherSuite};

use self::exchange::FixedKeyExchange;
use self::hashing::Sha256Provider;
use self::records::AesGcmProvider;
use crate::keys::{SIGNATURE_SCHEME, fixed_secret};

static TLS13_SUITE: Tls13CipherSuite = Tls13CipherSuite {
    common: with_sha256(CipherSuite::TLS13_AES_128_GCM_SHA256),
    hkdf_provider: &HkdfUsingHmac(&Sha256Provider),
    aead_alg: &AesGcmProvider,
    quic: None,
};

static TLS12_SUITE: Tls12CipherSuite = Tls12CipherSuite {
    common: with_sha256(CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
    prf_provider: &PrfUsingHmac(&Sha256Provider),
    kx: KeyExchangeAlgorithm::ECDHE,
    sign: &[SIGNATURE_SCHEME],
    aead_alg: &AesGcmProvider,
};

const fn with_sha256(suite: CipherSuite) -> CipherSuiteCommon {
    CipherSuiteCommon {
        suite,
        hash_provider: &Sha256Provider,
        confidentiality_limit: u64::MAX,
    }
}

pub(crate) fn crypto_provider() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: vec![
            SupportedCipherSuite::Tls13(&TLS13_SUITE),
            SupportedCipherSuite::Tls12(&TLS12_SUITE),
        ],
        kx_groups: vec![&FixedKeyExchange::X25519, &FixedKeyExchange::P256],
        // The server asks for no certificate, so it verifies no signature.
        signature_verification_algorithms: WebPkiSupportedAlgorithms {
            all: &[],
            mapping: &[],
        },
        secure_random: &FixedEnvironment,
        key_provider: &FixedEnvironment,
    }
}

/// The stand-in for the system's random numbers, clock and key files.
#[derive(Debug)]
pub(crate) struct FixedEnvironment;

impl SecureRandom for FixedEnvironment {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        let pattern = fixed_secret("random");
        for chunk in bytes.chunks_mut(pattern.len()) {
            chunk.copy_from_slice(&pattern[..chunk.len()]);
        }
        Ok(())
    }
}

impl TimeProvider for FixedEnvironment {
    /// The server only dates its sessions, and resumes none.
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(std::time::Duration::ZERO))
    }
}

impl KeyProvider for FixedEnvironment {
    fn load_private_key(
        &self,
        _: PrivateKeyDer<'static>,
    ) -> Result<Arc<dyn SigningKey>, rustls::Error> {
        Err(rustls::Error::General("all keys are built in".to_owned()))
    }
}
