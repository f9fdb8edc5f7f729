//! Random scenarios: a seed in, a valid scenario out.
//!
//! Scenarios that people write hold what people think of. These hold everything that the format
//! has, in combinations that nobody thought of, aimed at the moments of a failover: standalone
//! servers, chains of replicas, clusters and Sentinel; every remedy, client library, command,
//! action and occasion. The lists of behaviours, remedies, policies and checks are the model's own,
//! so a new one is drawn as soon as it exists.
//!
//! [`drivable`] scenarios can also be given to real servers, and [`smallest`] makes small ones of
//! large ones.
//!
//! The same seed gives the same scenario. Each part of a scenario is drawn on a stream of its own,
//! so that a new kind of client leaves the servers and faults of a seed as they were.
//!
//! ```
//! let scenario = rebound_generate::scenario(7);
//! let text = scenario.to_string();
//! assert!(rebound_sim::scenario::parse(&text, "7.json").is_ok());
//! ```

mod actions;
mod clients;
mod draw;
mod network;
pub mod parts;
mod servers;
mod smallest;
pub mod swarm;
mod times;

use rebound_sim::results::CheckId;
use serde_json::{Map, Value, json};

pub use draw::Draw;
pub use smallest::smallest;

use servers::Servers;
use times::Times;

/// The scenario of a seed. It is valid, and small: a run of it takes some ten thousand events.
pub fn scenario(seed: u64) -> Value {
    drawn(seed, For::TheModel)
}

/// The scenario of a seed that real servers can be given as a whole. It lasts a few seconds, since
/// they do not run faster than the clock.
pub fn drivable(seed: u64) -> Value {
    drawn(seed, For::RealServers)
}

/// Who is to run a scenario.
#[derive(Copy, Clone, PartialEq, Eq)]
enum For {
    TheModel,
    /// Nothing is drawn that real servers cannot be given.
    RealServers,
}

fn drawn(seed: u64, whom: For) -> Value {
    let draw = |part| Draw::of(seed, part);
    let servers = Servers::draw(whom, &mut draw("servers"));
    let times = Times::draw(&servers, &mut draw("times"));
    let mut scenario = Map::new();
    scenario.insert("name".to_owned(), json!(format!("random-{seed}")));
    scenario.append(&mut servers.fields());
    scenario.insert("phases".to_owned(), times.phases());
    if let Some(network) = network::network(&servers, &mut draw("network")) {
        scenario.insert("network".to_owned(), network);
    }
    let clients = clients::groups(&servers, &mut draw("clients"));
    scenario.insert("clients".to_owned(), clients);
    let timeline = actions::timeline(&servers, times, &mut draw("timeline"));
    scenario.insert("timeline".to_owned(), timeline);
    // A run of real servers is compared with many of the model's, which must do the same.
    if whom == For::TheModel
        && let Some(faults) = actions::faults(&servers, times, &mut draw("faults"))
    {
        scenario.insert("faults".to_owned(), faults);
    }
    scenario.append(&mut the_rest(&mut draw("rest")));
    Value::Object(scenario)
}

/// How ties are broken, and the checks that are not as they usually are.
fn the_rest(draw: &mut Draw) -> Map<String, Value> {
    let mut rest = Map::new();
    if draw.once_in(3) {
        rest.insert("tie_break".to_owned(), json!("seeded"));
    }
    let mut checks = Map::new();
    for check in CheckId::ALL {
        if !check.is_always_on() && draw.once_in(4) {
            let enabled = draw.once_in(2) || draw.once_in(2);
            checks.insert(check.name().to_owned(), json!({"enabled": enabled}));
        }
    }
    rest.insert("checks".to_owned(), Value::Object(checks));
    rest
}

#[cfg(test)]
mod tests;
