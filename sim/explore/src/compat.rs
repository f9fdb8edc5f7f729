//! Former names of public items.

pub mod root {
    pub use crate::ExplorationBounds as Bounds;
    pub use crate::{
        CheckVerdict as Explored, EarlySearchStop as Stopped, RequestedBounds as Asked,
        SearchLimit as Limit,
    };
}
