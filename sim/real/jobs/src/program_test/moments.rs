//! The moments of a program's requests at which its primary has failed.

use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_trial::catalogue::RequestSymptom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::combination::{Combination, RequestKind};

/// A stage of one kind of request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RequestMoment {
    /// The kind of request.
    pub request: String,
    /// The stage.
    pub stage: RequestStage,
}

/// The moments at which a failure of the primary matters, by whether a judged run had one there.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MomentCoverage {
    /// The moments that a run has tested.
    pub tested: Vec<RequestMoment>,
    /// The others.
    pub left_out: Vec<RequestMoment>,
}

impl MomentCoverage {
    /// Returns the coverage before any run.
    pub(super) fn of(kinds: &[RequestKind]) -> MomentCoverage {
        let mut left_out = Vec::new();
        for kind in kinds {
            let moment = |stage| RequestMoment {
                request: kind.pattern.clone(),
                stage,
            };
            left_out.push(moment(RequestStage::BeforeExecution));
            if kind.may_write() && !kind.example.failed_or_empty {
                left_out.push(moment(RequestStage::BeforeReply));
            }
        }

        MomentCoverage {
            tested: Vec::new(),
            left_out,
        }
    }

    pub(super) fn add(&mut self, moment: &RequestMoment) {
        let found = self.left_out.extract_if(.., |other| other == moment);
        self.tested.extend(found);
    }
}

impl Combination<'_> {
    /// Returns the moment at which it fails the primary, if it does. A primary that goes silent may
    /// not replicate the request's write, so only one that dies tests the moment before a reply.
    pub(super) fn moment(&self) -> Option<RequestMoment> {
        let symptom = self.failover.properties().symptom;
        let fails_primary = match self.stage {
            RequestStage::BeforeExecution => symptom <= RequestSymptom::Silence,
            RequestStage::BeforeReply => symptom == RequestSymptom::Disconnect,
            RequestStage::AfterReply => false,
        };
        fails_primary.then(|| RequestMoment {
            request: self.kind.pattern.clone(),
            stage: self.stage,
        })
    }
}
