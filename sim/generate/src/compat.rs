//! Former names of public items.

use crate::Draw;
use crate::swarm::{Injection, Injector, Scene};

impl Injector {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `companion_injections`")]
    pub fn company(
        &self,
        injection: &Injection,
        scene: &Scene,
        outside_failover: bool,
        draw: &mut Draw,
    ) -> Vec<Injection> {
        self.companion_injections(injection, scene, outside_failover, draw)
    }
}

pub mod parts {
    pub use crate::parts::{JsonPath as Place, PathSegment as Step};
}

pub mod swarm {
    pub use crate::swarm::{
        Injection as Disturbance, InjectionTiming as Aim, Injector as Swarm,
        SENTINEL_DECISIONS as SENTINEL_DECIDES, TargetSide as Side,
    };
}
