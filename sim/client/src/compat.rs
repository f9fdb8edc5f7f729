//! Former names of public items.

use crate::{Client, ClientSpec};

pub mod root {
    pub use crate::ClientEvent as Note;
    pub use crate::ClientRandomStreams as ClientStreams;
    pub use crate::DiscoveryMethod as SentinelQuestion;
    pub use crate::EpochPolicy as Epochs;
    pub use crate::ParameterOrigin as Origin;
    pub use crate::PendingCommand as Pending;
    pub use crate::PipelineRetry as Batch;
    pub use crate::PresetParameter as Parameter;
    pub use crate::QueryConnection as AskOver;
    pub use crate::ReadResult as Saw;
    pub use crate::RedirectConnection as Reach;
    pub use crate::RedirectScope as Scope;
    pub use crate::RefreshPolicy as Refresh;
    pub use crate::RefreshTarget as AskWhom;
    pub use crate::RefreshTrigger as Trouble;
    pub use crate::SelfRedirectAction as OwnAddress;
    pub use crate::SurfacedRedirectHandling as Application;
    pub use crate::WaitReason as Waits;
    pub use crate::{
        ClientLibraryPreset as Preset, CommandMix as Mix, InitialTargetNode as SendTo,
        WorkloadPace as Pace,
    };
}

impl Client {
    #[doc(hidden)]
    pub const ROUTINE_BYTES: usize = Client::FAST_PATH_BYTES;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `canonicalize`")]
    pub fn forget_the_past(&mut self, spec: &ClientSpec) {
        self.canonicalize(spec);
    }
}
