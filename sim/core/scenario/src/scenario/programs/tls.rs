//! The choice of whether programs trust the simulation's CA, and of what its certificates cover.
//!
//! Trust takes environment variables, which can change a program's trace. A program therefore gets
//! them only if the command line says so, or once an execution has shown that it uses TLS.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::scenario::Plan;

/// The hosts for which the servers' certificates are valid.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CertificateScope {
    /// All names and IP addresses.
    All,
    /// Only names, as with most public CAs.
    Names,
}

impl CertificateScope {
    pub const ALL: [CertificateScope; 2] = [Self::All, Self::Names];

    /// Returns the value of `--tls`.
    pub fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Names => "names",
        }
    }
}

impl Plan {
    /// Returns the scope of the certificates, if the programs trust the CA from their start.
    pub fn tls(&self) -> Option<CertificateScope> {
        self.programs()?.tls
    }

    /// Sets the value of [`tls`](Self::tls), if there are programs.
    pub fn set_tls(&mut self, tls: Option<CertificateScope>) {
        if let Some(programs) = &mut self.programs {
            programs.tls = tls;
        }
    }
}
