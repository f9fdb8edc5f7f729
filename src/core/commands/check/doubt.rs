//! The reasons why a check cannot pass even if nothing has failed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use derive_more::Display;
use rebound_batch::check::{CheckReport, RegressionFile, regression_file};

use super::{Arguments, CheckMode};
use crate::render::text::check as text;
use crate::render::text::keep_advice::KeepAdvice;

/// One such reason. It displays with its remedy.
#[derive(Copy, Clone, PartialEq, Eq, Display)]
pub(super) enum CheckDoubt {
    #[display(
        "a skipped seed cannot show a bug: give the options that it needs, or move it to another folder"
    )]
    SkippedSeed,
    #[display(
        "a skipped file cannot show a bug: give it what it needs, or move it to another folder"
    )]
    SkippedFile,
    #[display(
        "no kept seed tests the version that the scenario names: keep one as the warning says"
    )]
    UntestedVersion,
    #[display(
        "an untested seed cannot show a bug: if it comes from another architecture, check it there, or delete its entry and keep a seed here"
    )]
    ForeignSeed,
    #[display("a retest cannot judge a finding that is also gone under the kept version")]
    OutdatedSeed,
    #[display("an untested seed cannot show that its findings are gone")]
    UntestedRetest,
    #[display(
        "an untested rule cannot show a bug: let some clients send during the hand-over, and for as long as its holds last"
    )]
    UntestedRule,
    #[display(
        "an untested expectation cannot fail: turn on its checks, and let some clients read, or arrive, during the failover"
    )]
    UntestedExpectation,
    #[display(
        "a run that tests nothing was not kept: make its fault meet the clients, or save a new one with `rebound test`"
    )]
    NotKept,
    #[display(
        "an untested seed cannot show a bug: make its fault meet the clients, and keep it again with --keep"
    )]
    UntestedSeed,
}

impl CheckDoubt {
    pub(super) fn find(
        arguments: &Arguments,
        mode: CheckMode,
        folders: &BTreeMap<PathBuf, Vec<PathBuf>>,
        report: &CheckReport,
        advice: &[Option<KeepAdvice>],
    ) -> Option<CheckDoubt> {
        if report.count_untested() == 0 {
            if arguments.keep {
                return None;
            }
            return Self::of_omissions(report);
        }

        let mut files = folders.keys().map(|folder| regression_file(folder));
        let mut items = report.items.iter();
        Some(
            if files.any(|file| RegressionFile::has_foreign_seeds(&file)) {
                Self::ForeignSeed
            } else if mode == CheckMode::Retest && text::has_outdated_seed(report, advice) {
                Self::OutdatedSeed
            } else if mode == CheckMode::Retest {
                Self::UntestedRetest
            } else if !report.untested_rules.is_empty() {
                Self::UntestedRule
            } else if items.any(|item| !item.untested.is_empty()) {
                Self::UntestedExpectation
            } else if arguments.keep {
                Self::NotKept
            } else {
                Self::UntestedSeed
            },
        )
    }

    fn of_omissions(report: &CheckReport) -> Option<CheckDoubt> {
        if report.skipped.iter().any(|file| file.has_seeds) {
            Some(Self::SkippedSeed)
        } else if report.skipped.iter().any(|file| !file.is_excused) {
            Some(Self::SkippedFile)
        } else {
            (!report.warnings.is_empty()).then_some(Self::UntestedVersion)
        }
    }
}
