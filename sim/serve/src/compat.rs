//! Former names of public items.

pub mod root {
    pub use crate::Arg as Word;
    pub use crate::ClientAction as Action;
    pub use crate::NamedListenAddress as Listener;
    pub use crate::RequestReader as Reader;
    pub use crate::ServeEndReason as End;
    pub use crate::ServeOutcome as Served;
    pub use crate::SessionConfig as Setting;
    pub use crate::SimServersOnLoopback as Server;
    pub use crate::TimedClientSocketAction as Step;
    pub use crate::{
        ClientRecordingFile as SessionFile, RealClientRecording as Session,
        RealClientStats as ClientReport, ServeOptions as Options,
    };
    pub use crate::{ServerAddresses as Addresses, WireTrafficReport as WireReport};
}
