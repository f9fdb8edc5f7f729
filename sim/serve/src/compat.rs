//! Former names of public items.

pub mod root {
    pub use crate::Arg as Word;
    pub use crate::ClientAction as Action;
    pub use crate::EndReason as End;
    pub use crate::ListenAddress as Listener;
    pub use crate::LiveServer as Server;
    pub use crate::RequestReader as Reader;
    pub use crate::ServeOutcome as Served;
    pub use crate::SessionConfig as Setting;
    pub use crate::SessionStep as Step;
}
