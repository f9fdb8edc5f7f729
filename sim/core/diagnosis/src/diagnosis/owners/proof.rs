//! The proof that the owner `scenario` needs: a fault or a command that made the harm unavoidable,
//! for as long as it lasted. Without one, the owner is `servers` if the run shows their part, and
//! otherwise `unknown`.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_scenario::results::Owner;
use rebound_server::valkey::ErrorKind;

use crate::diagnosis::deciding::DecidingFact;
use crate::state::service::{Demand, ServiceHistory};

impl ServiceHistory {
    /// Returns the owner of a request that was not served, given the one that the roles suggest.
    pub(super) fn proven_owner(
        &self,
        presumed: Owner,
        demand: Demand,
        period: &Range<Time>,
    ) -> Owner {
        let host = self.state.plan.client_host(demand.client);
        let fact = self.deciding_fact(Some(host), period);
        self.owner_given_fact(presumed, fact, demand, period)
    }

    /// Like [`proven_owner`](Self::proven_owner), for a request that `fact` has decided.
    pub(super) fn owner_given_fact(
        &self,
        presumed: Owner,
        fact: Option<DecidingFact>,
        demand: Demand,
        period: &Range<Time>,
    ) -> Owner {
        if presumed == Owner::Servers || fact.as_ref().is_some_and(is_fault_of_servers) {
            return Owner::Servers;
        }

        // The node only seemed to serve, and the library hid its errors by retrying.
        if let Some(DecidingFact::Denial(denial)) = fact
            && period.start <= denial.at
        {
            return self.owner_of_refusal(denial.at);
        }
        if presumed != Owner::Scenario {
            return presumed;
        }

        // The period includes the instant of the failure. `min` ranks the scenario last.
        let spans = self.spans(demand, period.start..period.end + Duration(1));
        let downtime = spans.into_iter().filter(|(_, servers)| servers.is_empty());
        let owners = downtime.flat_map(|(span, _)| self.owners_of_downtime(demand, span));
        owners.fold(Owner::Scenario, |worst, (_, owner)| worst.min(owner))
    }

    /// Splits a period in which no client could be served by whether the scenario accounts for it.
    pub(super) fn owners_of_downtime(
        &self,
        demand: Demand,
        period: Range<Time>,
    ) -> Vec<(Range<Time>, Owner)> {
        let mut owned = Vec::new();
        let mut since = period.start;
        for gap in self.impositions.gaps(&self.state.plan, period.clone()) {
            let owner = if self.is_misdirected(demand.client, gap.start) {
                // The scenario decides where its names lead.
                Owner::Scenario
            } else if self.is_any_node_refusing(gap.start) {
                self.owner_of_refusal(gap.start)
            } else {
                Owner::Unknown
            };
            owned.push((since..gap.start, Owner::Scenario));
            since = gap.end;
            owned.push((gap, owner));
        }

        owned.push((since..period.end, Owner::Scenario));
        owned.retain(|(part, _)| !part.is_empty());
        owned
    }

    /// Returns the owner of a bad state of the servers that has not outlasted their time to repair
    /// it, or that they have repaired.
    pub fn owner_of_state(&self, period: Range<Time>) -> Owner {
        if (self.deciding_fact(None, &period).as_ref()).is_some_and(is_fault_of_servers) {
            Owner::Servers
        } else if self.impositions.gaps(&self.state.plan, period).is_empty() {
            Owner::Scenario
        } else {
            Owner::Unknown
        }
    }

    /// Returns the owner of an error such as `NOREPLICAS`. The settings demand it for as long as the
    /// state lasts that a step has left, but a deployment that nothing has disturbed must serve.
    pub(super) fn owner_of_refusal(&self, time: Time) -> Owner {
        if self.was_disturbed(time) {
            Owner::Scenario
        } else {
            Owner::Servers
        }
    }
}

fn is_fault_of_servers(fact: &DecidingFact) -> bool {
    match fact {
        // The replica has every write, so nothing keeps a correct primary waiting.
        DecidingFact::Stall(_) => true,
        // No fault or command needs a limit that is too low for the clients.
        DecidingFact::Denial(denial) => denial.error == ErrorKind::MaxClients,
    }
}
