//! Diffie-Hellman key exchanges in which the server always uses the same key.

use std::sync::LazyLock;

use rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{NamedGroup, PeerMisbehaved};
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};

use crate::keys::{FixedKey, fixed_secret};

const PURPOSE: &str = "key exchange";

static X25519_PUBLIC: LazyLock<[u8; 32]> =
    LazyLock::new(|| x25519(fixed_secret(PURPOSE), X25519_BASEPOINT_BYTES));
static P256_KEY: LazyLock<FixedKey> = LazyLock::new(|| FixedKey::named(PURPOSE));
static P256_PUBLIC: LazyLock<Vec<u8>> = LazyLock::new(|| P256_KEY.public_point());

#[derive(Copy, Clone, Debug)]
pub(super) enum FixedKeyExchange {
    X25519,
    P256,
}

impl SupportedKxGroup for FixedKeyExchange {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, rustls::Error> {
        Ok(Box::new(*self))
    }

    fn name(&self) -> NamedGroup {
        match self {
            FixedKeyExchange::X25519 => NamedGroup::X25519,
            FixedKeyExchange::P256 => NamedGroup::secp256r1,
        }
    }
}

impl ActiveKeyExchange for FixedKeyExchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, rustls::Error> {
        let shared = match *self {
            FixedKeyExchange::X25519 => {
                let point = peer.try_into().ok();
                point.map(|point| x25519(fixed_secret(PURPOSE), point).to_vec())
            }
            FixedKeyExchange::P256 => P256_KEY.agree_with(peer),
        };
        let shared = shared.ok_or(PeerMisbehaved::InvalidKeyShare)?;
        Ok(SharedSecret::from(&shared[..]))
    }

    fn pub_key(&self) -> &[u8] {
        match self {
            FixedKeyExchange::X25519 => &*X25519_PUBLIC,
            FixedKeyExchange::P256 => &P256_PUBLIC,
        }
    }

    fn group(&self) -> NamedGroup {
        self.name()
    }
}
