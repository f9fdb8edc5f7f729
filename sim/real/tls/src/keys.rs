//! The signing keys of the CA and of the servers, which anyone can derive from this file.

use std::sync::LazyLock;

use p256::ecdsa::signature::Signer as _;
use p256::ecdsa::{Signature, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use sha2::{Digest, Sha256};

pub(crate) const SIGNATURE_SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP256_SHA256;

pub(crate) static AUTHORITY_KEY: LazyLock<FixedKey> =
    LazyLock::new(|| FixedKey::named("authority"));
pub(crate) static SERVER_KEY: LazyLock<FixedKey> = LazyLock::new(|| FixedKey::named("server"));

/// Returns the bytes that stand in for a secret with this purpose.
pub(crate) fn fixed_secret(purpose: &str) -> [u8; 32] {
    Sha256::digest(format!("rebound {purpose}")).into()
}

/// A key on the curve P-256. Its signatures have the nonces of RFC 6979, and need no randomness.
#[derive(Clone, Debug)]
pub(crate) struct FixedKey(SigningKey);

impl FixedKey {
    pub(crate) fn named(purpose: &str) -> FixedKey {
        let key = SigningKey::from_slice(&fixed_secret(purpose));
        FixedKey(key.expect("the hash is below the order of the curve"))
    }

    /// Returns the public key as an uncompressed point.
    pub(crate) fn public_point(&self) -> Vec<u8> {
        let point = self.0.verifying_key().to_sec1_point(false);
        point.as_bytes().to_vec()
    }

    /// Returns the key identifier of RFC 7093, section 2.
    pub(crate) fn identifier(&self) -> Vec<u8> {
        Sha256::digest(self.public_point())[..20].to_vec()
    }

    pub(crate) fn sign_as_der(&self, message: &[u8]) -> Vec<u8> {
        let signature: Signature = self.0.sign(message);
        signature.to_der().as_bytes().to_vec()
    }

    /// Returns the Diffie-Hellman secret, unless `peer` is no point on the curve.
    pub(crate) fn agree_with(&self, peer: &[u8]) -> Option<Vec<u8>> {
        let peer = p256::PublicKey::from_sec1_bytes(peer).ok()?;
        let shared = p256::ecdh::diffie_hellman(self.0.as_nonzero_scalar(), peer.as_affine());
        Some(shared.raw_secret_bytes().to_vec())
    }
}

impl rustls::sign::SigningKey for FixedKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn rustls::sign::Signer>> {
        if offered.contains(&SIGNATURE_SCHEME) {
            Some(Box::new(self.clone()))
        } else {
            None
        }
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl rustls::sign::Signer for FixedKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        Ok(self.sign_as_der(message))
    }

    fn scheme(&self) -> SignatureScheme {
        SIGNATURE_SCHEME
    }
}
