//! Former names of public items.

use crate::{Client, ClientSpec};

pub mod root {
    pub use crate::ClientEvent as Note;
    pub use crate::ClientRandomStreams as ClientStreams;
    pub use crate::InternalQueryConnMode as AskOver;
    pub use crate::ParameterOrigin as Origin;
    pub use crate::PendingCommandInfo as Pending;
    pub use crate::PipelineResendScope as Batch;
    pub use crate::PresetParameter as Parameter;
    pub use crate::PrimaryAddressQuery as SentinelQuestion;
    pub use crate::ReadResult as Saw;
    pub use crate::RedirectConnectionMode as Reach;
    pub use crate::RedirectEpochPolicy as Epochs;
    pub use crate::RedirectScope as Scope;
    pub use crate::RefreshPolicy as Refresh;
    pub use crate::RefreshTrigger as Trouble;
    pub use crate::SelfRedirectAction as OwnAddress;
    pub use crate::SlotMapRefreshTarget as AskWhom;
    pub use crate::SurfacedRedirectHandling as Application;
    pub use crate::WaitReason as Waits;
    pub use crate::{
        ClientLibraryPreset as Preset, CommandMix as Mix, InitialTargetNode as SendTo,
        WorkloadPace as Pace,
    };
    pub use crate::{
        ClusterClientPolicy as ClusterPolicy, SentinelClientPolicy as SentinelPolicy,
        SentinelQueryOrder as SentinelOrder,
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
