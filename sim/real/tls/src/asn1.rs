//! DER encodings of the ASN.1 types in certificates and trust stores.

use der::asn1::{AnyRef, BitStringRef, ObjectIdentifier};
use der::{Encode, Tag, TagNumber};

pub(crate) fn encode(value: &impl Encode) -> Vec<u8> {
    value.to_der().expect("it is far below DER's size limit")
}

pub(crate) fn tagged(tag: Tag, contents: &[u8]) -> Vec<u8> {
    encode(&AnyRef::new(tag, contents).expect("it is far below DER's size limit"))
}

pub(crate) fn sequence(members: &[Vec<u8>]) -> Vec<u8> {
    tagged(Tag::Sequence, &members.concat())
}

pub(crate) fn set_of_one(member: &[u8]) -> Vec<u8> {
    tagged(Tag::Set, member)
}

pub(crate) fn octet_string(bytes: &[u8]) -> Vec<u8> {
    tagged(Tag::OctetString, bytes)
}

pub(crate) fn bit_string(unused_bits: u8, bytes: &[u8]) -> Vec<u8> {
    encode(&BitStringRef::new(unused_bits, bytes).expect("fewer than 8 bits are unused"))
}

pub(crate) fn object_id(dotted: &str) -> Vec<u8> {
    encode(&ObjectIdentifier::new_unwrap(dotted))
}

/// Wraps an encoded value in `[number] EXPLICIT`.
pub(crate) fn explicit(number: u32, value: &[u8]) -> Vec<u8> {
    let tag = Tag::ContextSpecific {
        constructed: true,
        number: TagNumber(number),
    };
    tagged(tag, value)
}

/// Encodes the contents of a string as `[number] IMPLICIT`.
pub(crate) fn implicit(number: u32, contents: &[u8]) -> Vec<u8> {
    let tag = Tag::ContextSpecific {
        constructed: false,
        number: TagNumber(number),
    };
    tagged(tag, contents)
}
