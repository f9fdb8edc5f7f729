//! SHA-256 and its HMAC, behind the traits of rustls.

use hmac::{Hmac, KeyInit, Mac};
use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::crypto::hmac::{Key, Tag};
use sha2::{Digest, Sha256};

pub(super) struct Sha256Provider;

impl Hash for Sha256Provider {
    fn start(&self) -> Box<dyn Context> {
        Box::new(RunningSha256(Sha256::new()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        Output::new(&Sha256::digest(data))
    }

    fn output_len(&self) -> usize {
        Sha256::output_size()
    }

    fn algorithm(&self) -> HashAlgorithm {
        HashAlgorithm::SHA256
    }
}

#[derive(Clone)]
struct RunningSha256(Sha256);

impl Context for RunningSha256 {
    fn fork_finish(&self) -> Output {
        self.fork().finish()
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(self.clone())
    }

    fn finish(self: Box<Self>) -> Output {
        Output::new(&self.0.finalize())
    }

    fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }
}

impl rustls::crypto::hmac::Hmac for Sha256Provider {
    fn with_key(&self, key: &[u8]) -> Box<dyn Key> {
        let keyed = Hmac::new_from_slice(key).expect("HMAC takes a key of any length");
        Box::new(KeyedHmac(keyed))
    }

    fn hash_output_len(&self) -> usize {
        Sha256::output_size()
    }
}

struct KeyedHmac(Hmac<Sha256>);

impl Key for KeyedHmac {
    fn sign_concat(&self, first: &[u8], middle: &[&[u8]], last: &[u8]) -> Tag {
        let mut mac = self.0.clone();
        mac.update(first);
        for part in middle {
            mac.update(part);
        }
        mac.update(last);
        Tag::new(&mac.finalize().into_bytes())
    }

    fn tag_len(&self) -> usize {
        Sha256::output_size()
    }
}
