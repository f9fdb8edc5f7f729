//! The warnings about TLS sessions that have failed.

use std::collections::BTreeSet;

use rebound_engine::Duration;
use rebound_sim::scenario::programs::CertificateScope;
use rebound_tls::TlsEnding;

use super::{ProgramRejections, ProgramTraffic};
use crate::observer::{ConnectionCloseCause, ObservedConnection, ObservedTls};

/// The time within which a client has verified a certificate.
const VERIFICATION_TIME: Duration = Duration::millis(100);

const UNKNOWN_CA_ALERT: &str = "UnknownCA";

const NAME_ADVICE: &str = "with --tls names, no certificate covers an IP address, so make the client \
    verify a host name on every connection, also after a redirect or a Sentinel's answer";

const TRUST_ADVICE: &str = "if it reads its CAs from a file, name that file with --tls-ca PATH";

pub(super) fn add(traffic: &ProgramTraffic<'_>, found: &mut ProgramRejections) {
    let sessions = || {
        let all = traffic.facts.tls.iter();
        all.filter_map(|(number, tls)| Some((traffic.own_connection(*number)?, tls)))
    };
    let used_addresses: BTreeSet<_> = sessions()
        .filter(|(connection, _)| connection.requests > 0)
        .map(|(connection, _)| connection.address)
        .collect();

    // One warning is enough, because all servers have the same certificate. The latest failure is
    // the one that is least likely to have been overcome.
    let latest = sessions().rev().find_map(|(connection, tls)| {
        let is_ever_used = used_addresses.contains(&connection.address);
        let trusts_authority = !used_addresses.is_empty();
        let warning = describe(traffic, connection, tls, is_ever_used)?
            + &advise(traffic, tls, trusts_authority);
        Some((connection, warning))
    });

    if let Some((connection, warning)) = latest {
        if !traffic.is_served_after(connection, connection.opened_at) {
            found.tls_obstacle = Some(warning.clone());
        }
        found.warnings.insert(warning);
    }
}

/// Describes the failure of a session, if it has failed.
fn describe(
    traffic: &ProgramTraffic<'_>,
    connection: &ObservedConnection,
    tls: &ObservedTls,
    is_address_ever_used: bool,
) -> Option<String> {
    let server = || traffic.server_name(connection);
    match &tls.ending {
        Some(TlsEnding::Failed(why)) => {
            Some(format!("its TLS session with {} failed ({why})", server()))
        }
        Some(TlsEnding::CertificateRejected(alert)) => Some(format!(
            "it rejected the TLS certificate of {} ({alert})",
            server()
        )),
        // Node.js verifies after the handshake, and sends no alert.
        Some(TlsEnding::Closed) | None => {
            let (closed_at, cause) = connection.closed?;
            let has_left_at_once = cause != ConnectionCloseCause::Server
                && tls.waits_since.is_none()
                && closed_at <= tls.answered_at? + VERIFICATION_TIME;
            (has_left_at_once && !is_address_ever_used).then(|| {
                format!(
                    "it closed a connection to {} right after the TLS handshake, so it has probably \
                     rejected the certificate",
                    server()
                )
            })
        }
    }
}

/// Returns the end of the warning about a failed session.
fn advise(traffic: &ProgramTraffic<'_>, tls: &ObservedTls, trusts_authority: bool) -> String {
    let blames_authority = match &tls.ending {
        Some(TlsEnding::Failed(_)) => {
            return "; the servers offer TLS 1.2 and 1.3, with an ECDSA P-256 certificate and \
                    AES-128-GCM"
                .to_owned();
        }
        Some(TlsEnding::CertificateRejected(alert)) => alert == UNKNOWN_CA_ALERT,
        Some(TlsEnding::Closed) | None => false,
    };

    // A certificate always covers the name that the client has asked for.
    let lacks_addresses = traffic.config.plan.tls() == Some(CertificateScope::Names);
    let may_be_name = lacks_addresses && !blames_authority && tls.requested_name.is_none();
    if !may_be_name {
        format!("; {TRUST_ADVICE}")
    } else if trusts_authority {
        format!("; {NAME_ADVICE}")
    } else {
        format!("; {NAME_ADVICE}; {TRUST_ADVICE}")
    }
}
