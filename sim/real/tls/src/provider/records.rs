//! The protection of records with AES-128-GCM, in TLS 1.3 (RFC 8446, 5.2) and 1.2 (RFC 5288).

use aes_gcm::{AeadInOut, Aes128Gcm, KeyInit};
use rustls::crypto::cipher::{
    AeadKey, InboundOpaqueMessage, InboundPlainMessage, Iv, KeyBlockShape, MessageDecrypter,
    MessageEncrypter, NONCE_LEN, Nonce, OutboundOpaqueMessage, OutboundPlainMessage,
    PrefixedPayload, Tls12AeadAlgorithm, Tls13AeadAlgorithm, UnsupportedOperationError,
    make_tls12_aad, make_tls13_aad,
};
use rustls::{ConnectionTrafficSecrets, ContentType, Error, ProtocolVersion};

const KEY_BYTES: usize = 16;
const TAG_BYTES: usize = 16;
/// The end of the nonce, which a record of TLS 1.2 carries before its data.
const EXPLICIT_NONCE_BYTES: usize = 8;
const IMPLICIT_NONCE_BYTES: usize = NONCE_LEN - EXPLICIT_NONCE_BYTES;

/// The key of one direction of a connection.
struct RecordKey {
    cipher: Aes128Gcm,
    iv: Iv,
}

impl RecordKey {
    fn new(key: &AeadKey, iv: Iv) -> RecordKey {
        let cipher =
            Aes128Gcm::new_from_slice(key.as_ref()).expect("rustls knows the key's length");
        RecordKey { cipher, iv }
    }

    /// Encrypts `payload` from `start` on, and appends the tag.
    fn seal(
        &self,
        nonce: Nonce,
        header: &[u8],
        payload: &mut PrefixedPayload,
        start: usize,
    ) -> Result<(), Error> {
        let data = &mut payload.as_mut()[start..];
        let tag = self
            .cipher
            .encrypt_inout_detached(&nonce.0.into(), header, data.into())
            .map_err(|_| Error::EncryptError)?;
        payload.extend_from_slice(&tag);
        Ok(())
    }

    /// Checks the tag at the end of `sealed`, and decrypts the rest. Returns the length of that.
    fn open(&self, nonce: Nonce, header: &[u8], sealed: &mut [u8]) -> Result<usize, Error> {
        let (data, tag) = sealed
            .split_last_chunk_mut::<TAG_BYTES>()
            .ok_or(Error::DecryptError)?;
        let length = data.len();
        self.cipher
            .decrypt_inout_detached(&nonce.0.into(), header, data.into(), &(*tag).into())
            .map_err(|_| Error::DecryptError)?;
        Ok(length)
    }
}

struct Tls13Records(RecordKey);

impl MessageEncrypter for Tls13Records {
    fn encrypt(
        &mut self,
        message: OutboundPlainMessage<'_>,
        number: u64,
    ) -> Result<OutboundOpaqueMessage, Error> {
        let length = self.encrypted_payload_len(message.payload.len());
        let mut payload = PrefixedPayload::with_capacity(length);
        payload.extend_from_chunks(&message.payload);
        payload.extend_from_slice(&[message.typ.into()]);

        let nonce = Nonce::new(&self.0.iv, number);
        let header = make_tls13_aad(length);
        self.0.seal(nonce, &header, &mut payload, 0)?;

        // The true type is encrypted, and the outside of each record claims these two values.
        Ok(OutboundOpaqueMessage::new(
            ContentType::ApplicationData,
            ProtocolVersion::TLSv1_2,
            payload,
        ))
    }

    fn encrypted_payload_len(&self, length: usize) -> usize {
        const TYPE_BYTES: usize = 1;
        length + TYPE_BYTES + TAG_BYTES
    }
}

impl MessageDecrypter for Tls13Records {
    fn decrypt<'a>(
        &mut self,
        mut message: InboundOpaqueMessage<'a>,
        number: u64,
    ) -> Result<InboundPlainMessage<'a>, Error> {
        let nonce = Nonce::new(&self.0.iv, number);
        let header = make_tls13_aad(message.payload.len());
        let length = self.0.open(nonce, &header, &mut message.payload)?;

        message.payload.truncate(length);
        message.into_tls13_unpadded_message()
    }
}

struct Tls12Records(RecordKey);

impl MessageEncrypter for Tls12Records {
    fn encrypt(
        &mut self,
        message: OutboundPlainMessage<'_>,
        number: u64,
    ) -> Result<OutboundOpaqueMessage, Error> {
        let length = message.payload.len();
        let nonce = Nonce::new(&self.0.iv, number);
        let mut payload = PrefixedPayload::with_capacity(self.encrypted_payload_len(length));
        payload.extend_from_slice(&nonce.0[IMPLICIT_NONCE_BYTES..]);
        payload.extend_from_chunks(&message.payload);

        let header = make_tls12_aad(number, message.typ, message.version, length);
        self.0
            .seal(nonce, &header, &mut payload, EXPLICIT_NONCE_BYTES)?;
        Ok(OutboundOpaqueMessage::new(
            message.typ,
            message.version,
            payload,
        ))
    }

    fn encrypted_payload_len(&self, length: usize) -> usize {
        EXPLICIT_NONCE_BYTES + length + TAG_BYTES
    }
}

impl MessageDecrypter for Tls12Records {
    fn decrypt<'a>(
        &mut self,
        mut message: InboundOpaqueMessage<'a>,
        number: u64,
    ) -> Result<InboundPlainMessage<'a>, Error> {
        let (explicit_nonce, sealed) = message
            .payload
            .split_first_chunk_mut::<EXPLICIT_NONCE_BYTES>()
            .ok_or(Error::DecryptError)?;

        // The end of this direction's IV is zero, so the record's part of the nonce replaces it.
        let nonce = Nonce::new(&self.0.iv, u64::from_be_bytes(*explicit_nonce));
        let length = sealed.len().saturating_sub(TAG_BYTES);
        let header = make_tls12_aad(number, message.typ, message.version, length);
        self.0.open(nonce, &header, sealed)?;

        Ok(message.into_plain_message_range(EXPLICIT_NONCE_BYTES..EXPLICIT_NONCE_BYTES + length))
    }
}

pub(super) struct AesGcmProvider;

impl Tls13AeadAlgorithm for AesGcmProvider {
    fn encrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageEncrypter> {
        Box::new(Tls13Records(RecordKey::new(&key, iv)))
    }

    fn decrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageDecrypter> {
        Box::new(Tls13Records(RecordKey::new(&key, iv)))
    }

    fn key_len(&self) -> usize {
        KEY_BYTES
    }

    fn extract_keys(
        &self,
        _key: AeadKey,
        _iv: Iv,
    ) -> Result<ConnectionTrafficSecrets, UnsupportedOperationError> {
        Err(UnsupportedOperationError)
    }
}

impl Tls12AeadAlgorithm for AesGcmProvider {
    fn encrypter(&self, key: AeadKey, iv: &[u8], explicit: &[u8]) -> Box<dyn MessageEncrypter> {
        let iv = Iv::copy(&[iv, explicit].concat());
        Box::new(Tls12Records(RecordKey::new(&key, iv)))
    }

    fn decrypter(&self, key: AeadKey, iv: &[u8]) -> Box<dyn MessageDecrypter> {
        let iv = Iv::copy(&[iv, &[0; EXPLICIT_NONCE_BYTES]].concat());
        Box::new(Tls12Records(RecordKey::new(&key, iv)))
    }

    fn key_block_shape(&self) -> KeyBlockShape {
        KeyBlockShape {
            enc_key_len: KEY_BYTES,
            fixed_iv_len: IMPLICIT_NONCE_BYTES,
            explicit_nonce_len: EXPLICIT_NONCE_BYTES,
        }
    }

    fn extract_keys(
        &self,
        _key: AeadKey,
        _iv: &[u8],
        _explicit: &[u8],
    ) -> Result<ConnectionTrafficSecrets, UnsupportedOperationError> {
        Err(UnsupportedOperationError)
    }
}
