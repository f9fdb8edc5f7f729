//! `fidelity list`: lists the scenarios that can run on live servers.

use std::path::PathBuf;

use rebound_sim::scenario::{escape, live_obstacles};

use crate::Error;
use crate::scenarios::load_all;

/// Says for each scenario whether it is marked as live, could be, or has steps that prevent it.
pub fn render(scenarios: &[PathBuf]) -> Result<String, Error> {
    let mut text = String::new();
    for plan in load_all(scenarios, |_| true)? {
        let obstacles = live_obstacles(&plan);
        let word = match (plan.document.live, obstacles.is_empty()) {
            (true, _) => "live",
            (false, true) => "can",
            (false, false) => "cannot",
        };

        text += &format!("{word:<6}  {}\n", escape(&plan.path));
        for obstacle in obstacles {
            text += &format!("          {}: {}\n", obstacle.place, obstacle.why);
        }
    }
    Ok(text)
}
