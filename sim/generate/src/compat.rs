//! Former names of public items.

use crate::Draw;
use crate::swarm::{FaultInjection, FaultInjectionGenerator, StableRoleInterval};

impl FaultInjectionGenerator {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `companion_injections`")]
    pub fn company(
        &self,
        injection: &FaultInjection,
        scene: &StableRoleInterval,
        outside_failover: bool,
        draw: &mut Draw,
    ) -> Vec<FaultInjection> {
        self.companion_injections(injection, scene, outside_failover, draw)
    }
}

pub mod parts {
    pub use crate::parts::{JsonPath as Place, JsonPathSegment as Step};
}

pub mod swarm {
    pub use crate::swarm::{
        FaultInjection as Disturbance, FaultInjectionGenerator as Swarm,
        FaultTargetSelector as Side, FaultTimingStrategy as Aim,
        SENTINEL_DECISIONS as SENTINEL_DECIDES,
    };
    pub use crate::swarm::{StableRoleInterval as Scene, SwarmFaultKind as Feature};
}
