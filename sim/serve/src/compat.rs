//! Former names of public items.

pub mod root {
    pub use crate::Arg as Word;
    pub use crate::ClientAction as Action;
    pub use crate::ListenAddress as Listener;
    pub use crate::LiveServer as Server;
    pub use crate::RequestReader as Reader;
    pub use crate::ServeOutcome as Served;
    pub use crate::SessionConfig as Setting;
    pub use crate::SessionEndReason as End;
    pub use crate::SessionStep as Step;
    pub use crate::{ServerAddresses as Addresses, WireTrafficReport as WireReport};
}
