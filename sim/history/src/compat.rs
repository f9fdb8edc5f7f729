//! Former names of public items.

pub mod root {
    pub use crate::HistoryDataType as ObjectKind;
    pub use crate::HistoryParseOptions as Reading;
    pub use crate::LabelledRegisterOperation as Recorded;
    pub use crate::LinearizabilityViolation as Misfit;
    pub use crate::MAX_OPEN as MOST_OPEN;
    pub use crate::OperationOutcomeCounts as Counts;
    pub use crate::OperationSourceText as Told;
    pub use crate::ParseError as Mistake;
    pub use crate::to_edn as edn;
    pub use crate::{LinearizabilityResult as Judgement, SearchLimitReached as Undecided};
}

pub mod single {
    pub use crate::single::MAX_STEPS as MOST_STEPS;
    pub use crate::single::first_violation as shortest;
    pub use crate::single::is_linearizable as judge;
    pub use crate::single::prefix_until as until;
}
