//! The server's end of a TLS connection, as a filter of bytes.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::sync::{Arc, Mutex, PoisonError};

use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{AlertDescription, ServerConfig, ServerConnection};

use crate::certificate::{CertifiedHost, issue_for_server};
use crate::keys::SERVER_KEY;
use crate::provider::{FixedEnvironment, crypto_provider};

/// Returns whether the first bytes of a connection begin a handshake record (RFC 8446, 5.1).
pub fn begins_handshake(bytes: &[u8]) -> bool {
    matches!(bytes, [22] | [22, 3] | [22, 3, 0..=4, ..])
}

/// The certificates of one deployment. Each also covers the name that its client has asked for.
#[derive(Debug)]
struct CertificateIssuer {
    hosts: BTreeSet<CertifiedHost>,
    /// By the requested name, if `hosts` lacks it.
    issued: Mutex<BTreeMap<Option<CertifiedHost>, Arc<CertifiedKey>>>,
}

impl ResolvesServerCert for CertificateIssuer {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let further_host = hello
            .server_name()
            .map(|name| CertifiedHost::Name(name.trim_end_matches('.').to_owned()))
            .filter(|host| !self.hosts.contains(host));

        let mut issued = self.issued.lock().unwrap_or_else(PoisonError::into_inner);
        let certified = issued.entry(further_host).or_insert_with_key(|further| {
            let hosts = self.hosts.iter().chain(further).cloned().collect();
            let chain = vec![issue_for_server(&hosts).into()];
            Arc::new(CertifiedKey::new(chain, Arc::new(SERVER_KEY.clone())))
        });
        Some(Arc::clone(certified))
    }
}

/// The TLS configuration that all servers of a deployment share. It asks for no client certificate,
/// and resumes no session.
#[derive(Debug)]
pub struct TlsAcceptor(Arc<ServerConfig>);

impl TlsAcceptor {
    /// Creates one whose certificate covers `hosts`, and any name that a client asks for with SNI.
    pub fn new(hosts: BTreeSet<CertifiedHost>) -> TlsAcceptor {
        let issuer = CertificateIssuer {
            hosts,
            issued: Mutex::default(),
        };

        let provider = Arc::new(crypto_provider());
        let mut config = ServerConfig::builder_with_details(provider, Arc::new(FixedEnvironment))
            .with_safe_default_protocol_versions()
            .expect("the provider has a suite for each version")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(issuer));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        TlsAcceptor(Arc::new(config))
    }

    /// Starts the server's end of a new connection.
    pub fn accept(&self) -> TlsSession {
        let mut connection =
            ServerConnection::new(Arc::clone(&self.0)).expect("the configuration is valid");
        connection.set_buffer_limit(None);
        TlsSession {
            connection,
            output: Vec::new(),
            ending: None,
        }
    }
}

/// The reason why a session takes no more input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TlsEnding {
    /// The client has sent `close_notify`.
    Closed,
    /// The client has rejected the certificate, with the alert of this name.
    CertificateRejected(String),
    /// The client has sent another alert, or the server cannot accept its bytes.
    Failed(String),
}

impl TlsEnding {
    fn of(error: &rustls::Error) -> TlsEnding {
        use AlertDescription::{
            BadCertificate, CertificateExpired, CertificateUnknown, UnknownCA,
            UnsupportedCertificate,
        };

        if let rustls::Error::AlertReceived(
            alert @ (BadCertificate
            | CertificateExpired
            | CertificateUnknown
            | UnknownCA
            | UnsupportedCertificate),
        ) = error
        {
            TlsEnding::CertificateRejected(format!("{alert:?}"))
        } else {
            TlsEnding::Failed(error.to_string())
        }
    }
}

/// The server's end of one connection.
#[derive(Debug)]
pub struct TlsSession {
    connection: ServerConnection,
    /// The records that the caller has yet to take.
    output: Vec<u8>,
    ending: Option<TlsEnding>,
}

impl TlsSession {
    /// Takes bytes from the client, and returns the plain text that they complete.
    pub fn receive(&mut self, mut bytes: &[u8]) -> Vec<u8> {
        let mut plain_text = Vec::new();
        while !bytes.is_empty() && self.ending.is_none() {
            self.ending = self.process_some(&mut bytes, &mut plain_text).err();
        }
        self.collect_output();
        plain_text
    }

    /// Processes as many of `bytes` as rustls takes at once.
    fn process_some(
        &mut self,
        bytes: &mut &[u8],
        plain_text: &mut Vec<u8>,
    ) -> Result<(), TlsEnding> {
        let read = self.connection.read_tls(bytes);
        read.map_err(|error| TlsEnding::Failed(error.to_string()))?;
        let processed = self.connection.process_new_packets();

        // This ends with `WouldBlock`, after it has appended all that there is.
        let _ = self.connection.reader().read_to_end(plain_text);
        match processed {
            Ok(state) if state.peer_has_closed() => Err(TlsEnding::Closed),
            Ok(_) => Ok(()),
            Err(error) => Err(TlsEnding::of(&error)),
        }
    }

    /// Adds plain text to the output. It is held back until the handshake is complete.
    pub fn send(&mut self, plain_text: &[u8]) {
        let written = self.connection.writer().write_all(plain_text);
        written.expect("the buffer has no limit");
        self.collect_output();
    }

    /// Adds `close_notify` to the output, unless the handshake is incomplete or has failed.
    pub fn close(&mut self) {
        if !self.is_handshaking() {
            self.connection.send_close_notify();
            self.collect_output();
        }
    }

    fn collect_output(&mut self) {
        while self.connection.wants_write() {
            let written = self.connection.write_tls(&mut self.output);
            written.expect("a vector takes all bytes");
        }
    }

    /// Returns the bytes for the client that have not been taken.
    pub fn output(&self) -> &[u8] {
        &self.output
    }

    /// Takes the [`output`](Self::output).
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    /// Returns true until the server has the client's last message of the handshake.
    pub(crate) fn is_handshaking(&self) -> bool {
        self.connection.is_handshaking()
    }

    /// Returns the name that the client has asked for with SNI.
    pub fn requested_name(&self) -> Option<&str> {
        self.connection.server_name()
    }

    /// Returns the reason why the session takes no more input, if it has ended.
    pub fn ending(&self) -> Option<&TlsEnding> {
        self.ending.as_ref()
    }
}
