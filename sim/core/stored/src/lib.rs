//! The steps between a file's bytes and today's types.
//!
//! 1. [`decode`] turns the bytes of any file into text.
//! 2. [`checksum`] verifies the text of a checkpoint.
//! 3. [`migrations`] rewrites the formats of earlier releases.

pub mod checksum;
pub mod migrations;
mod text;

pub use text::{DecodedText, NotText, decode, distinct_text, has_byte_order_mark};
