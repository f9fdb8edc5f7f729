//! Former names of public items.

use crate::Draw;
use crate::swarm::{FaultInjection, FaultInjector, StableRoleInterval};

impl FaultInjector {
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
    pub use crate::parts::{JsonPath as Place, PathSegment as Step};
}

pub mod swarm {
    pub use crate::swarm::{
        FaultInjection as Disturbance, FaultInjector as Swarm, InjectionTargetNode as Side,
        InjectionTiming as Aim, SENTINEL_DECISIONS as SENTINEL_DECIDES,
    };
    pub use crate::swarm::{StableRoleInterval as Scene, SwarmFaultKind as Feature};
}
