//! Former names of public items.

pub mod root {
    pub use crate::{
        CheckVerdict as Explored, EarlyStop as Stopped, RequestedBounds as Asked,
        SearchLimit as Limit,
    };
}
