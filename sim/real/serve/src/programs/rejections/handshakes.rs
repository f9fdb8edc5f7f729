//! The warnings about TLS sessions that have failed.

use std::collections::BTreeSet;

use rebound_sim::scenario::programs::CertificateScope;
use rebound_tls::TlsEnding;

use super::{ProgramRejections, ProgramTraffic};
use crate::observer::ObservedTls;

const UNKNOWN_CA_ALERT: &str = "UnknownCA";

const NAME_ADVICE: &str = "with --tls names, no certificate covers an IP address, so make the client \
    verify a host name on every connection, also after a redirect or a Sentinel's answer";

const TRUST_ADVICE: &str = "if it reads its CAs from a file, name that file with --tls-ca PATH";

const PROTOCOL_ADVICE: &str =
    "the servers offer TLS 1.2 and 1.3, with an ECDSA P-256 certificate and AES-128-GCM";

pub(super) fn add(traffic: &ProgramTraffic<'_>, found: &mut ProgramRejections) {
    let facts = traffic.facts;
    let mut sessions = Vec::new();
    let mut used_addresses = BTreeSet::new();
    for (&number, tls) in &facts.tls {
        if let Some(connection) = traffic.own_connection(number) {
            sessions.push((number, connection, tls));
            if connection.requests > 0 {
                used_addresses.insert(connection.address);
            }
        }
    }

    // One warning is enough, because all servers have the same certificate. The latest failure is
    // the least likely to have been overcome.
    let latest_failure = sessions.into_iter().rfind(|(number, connection, tls)| {
        let has_alert = tls
            .ending
            .as_ref()
            .is_some_and(|ending| *ending != TlsEnding::Closed);
        let never_uses_address = !used_addresses.contains(&connection.address);
        has_alert
            || facts.has_silently_rejected_name(*number)
            || (never_uses_address && facts.has_left_after_certificate(*number))
    });
    let Some((_, connection, tls)) = latest_failure else {
        return;
    };

    let trusts_authority = !used_addresses.is_empty();
    let warning = format!(
        "{}; {}",
        describe(&traffic.server_name(connection), tls),
        advise(traffic, tls, trusts_authority)
    );
    if !traffic.is_served_after(connection, connection.opened_at) {
        found.tls_obstacle = Some(warning.clone());
    }
    found.warnings.insert(warning);
}

fn describe(server: &str, tls: &ObservedTls) -> String {
    match &tls.ending {
        Some(TlsEnding::Failed(why)) => format!("its TLS session with {server} failed ({why})"),
        Some(TlsEnding::CertificateRejected(alert)) => {
            format!("it rejected the TLS certificate of {server} ({alert})")
        }
        Some(TlsEnding::Closed) | None => format!(
            "it closed a connection to {server} right after the TLS handshake, so it has probably \
             rejected the certificate"
        ),
    }
}

fn advise(traffic: &ProgramTraffic<'_>, tls: &ObservedTls, trusts_authority: bool) -> String {
    let blames_authority = match &tls.ending {
        Some(TlsEnding::Failed(_)) => return PROTOCOL_ADVICE.to_owned(),
        Some(TlsEnding::CertificateRejected(alert)) => alert == UNKNOWN_CA_ALERT,
        Some(TlsEnding::Closed) | None => false,
    };

    // A certificate always covers the name that the client has asked for.
    let lacks_addresses = traffic.config.plan.tls() == Some(CertificateScope::Names);
    let may_be_name = lacks_addresses && !blames_authority && tls.requested_name.is_none();
    if !may_be_name {
        TRUST_ADVICE.to_owned()
    } else if trusts_authority {
        NAME_ADVICE.to_owned()
    } else {
        format!("{NAME_ADVICE}; {TRUST_ADVICE}")
    }
}
