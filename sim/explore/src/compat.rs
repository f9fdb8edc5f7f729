//! Former names of public items.

pub mod root {
    pub use crate::ExplorationBounds as Bounds;
    pub use crate::{
        CheckVerdict as Explored, EarlyStopDetails as Stopped, ExploreStopReason as Limit,
        RequestedSearchBounds as Asked,
    };
}
