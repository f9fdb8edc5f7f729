//! The roles and the replication links of the servers.

use rebound_sim::real::own_start::OwnRole;

use super::halt::Halt;
use super::network::Network;

/// The key that the client writes.
pub(super) const KEY: &str = "rebound";

/// Returns a field of `INFO`.
pub(super) fn info_field<'t>(info: &'t str, name: &str) -> Option<&'t str> {
    let mut lines = info.lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

impl Network<'_> {
    pub(super) fn with_role(&self, is_wanted: impl Fn(OwnRole) -> bool) -> Vec<usize> {
        let all = 0..self.processes.len();
        all.filter(|index| is_wanted(self.processes[*index].own.role))
            .collect()
    }

    pub(super) fn servers(&self) -> Vec<usize> {
        self.with_role(|role| role != OwnRole::Sentinel)
    }

    pub(super) fn is_primary(&mut self, server: usize) -> Result<bool, Halt> {
        let info = self.ask_text(server, &["INFO", "replication"])?;
        Ok(info_field(&info, "role") == Some("master"))
    }

    /// Requires a working link of each replica, and returns the primaries.
    pub(super) fn check_replication(&mut self) -> Result<Vec<usize>, Halt> {
        let mut primaries = Vec::new();
        for server in self.servers() {
            let info = self.ask_text(server, &["INFO", "replication"])?;
            let field = |name| info_field(&info, name).unwrap_or_default();

            if field("role") == "master" {
                primaries.push(server);
            } else if field("master_link_status") != "up" {
                let symptom = format!(
                    "{} has no link to its primary at {}:{}.",
                    self.name(server),
                    field("master_host"),
                    field("master_port")
                );
                return Err(Halt::seen_by(server, symptom));
            }
        }
        Ok(primaries)
    }

    /// Like [`Self::check_replication`], for servers that must have one primary.
    pub(super) fn check_single_primary(&mut self) -> Result<usize, Halt> {
        match self.check_replication()?[..] {
            [primary] => Ok(primary),
            [] => Err(Halt::unwell("Every server is a replica.".to_owned())),
            [first, second, ..] => Err(Halt::unwell(format!(
                "{} and {} are both primaries.",
                self.name(first),
                self.name(second)
            ))),
        }
    }

    /// Requires that a deployment without Sentinel or a cluster takes writes at its primary.
    pub(super) fn check_standalone(&mut self) -> Result<(), Halt> {
        let primary = self.check_single_primary()?;
        let address = self.processes[primary].own.address;
        let host = address.ip().to_string();
        self.ask_at(
            "The deployment",
            (&host, address.port()),
            &["SET", KEY, "1"],
        )?;
        Ok(())
    }
}
