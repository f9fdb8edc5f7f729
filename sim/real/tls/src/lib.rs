//! The server's end of TLS connections in a simulation. It does no I/O, and knows nothing of Valkey.
//!
//! A `TlsAcceptor` holds the certificate of a deployment, and starts a `TlsSession` for each
//! connection. `trust` has the files through which a client trusts the issuer.
//!
//! **Nothing here is secure.** Every key and every random number is a constant, so the server's
//! bytes depend only on the client's. The CA must never be trusted outside a simulation.
//!
//! This crate is internal to Rebound, and has no stable API.

mod asn1;
mod certificate;
mod keys;
mod provider;
mod session;
pub mod trust;

pub use certificate::CertifiedHost;
pub use session::{TlsAcceptor, TlsEnding, TlsSession, begins_handshake};
