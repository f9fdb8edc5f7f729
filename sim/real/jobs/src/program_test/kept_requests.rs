//! The result of a kept run on request, in the form in which `check` compares kept failures.

use rebound_sim::results::CheckId;
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::TrialResult;
use rebound_trial::on_request::RequestRemark;

use super::{FailoverResult, OnRequestReport, TestFinding, TestOptions};

/// Returns one row for all failovers of the run, with the checks that keep it from passing.
pub(super) fn row_of_requests(options: &TestOptions, report: &OnRequestReport) -> FailoverResult {
    let mut row = options.empty_result(FailoverKind::Drill, 1);
    row.runs = 1;
    let figures = report
        .failovers
        .iter()
        .filter_map(|failover| failover.figures.as_ref());
    row.worst = FailoverFigures::worst_of(figures);

    let mut add = |remark: &RequestRemark, checks: &[String], remedies: &[String]| {
        let (list, default) = match remark.result {
            TrialResult::Failed => (&mut row.failures, CheckId::ProgramFailed),
            TrialResult::Inconclusive | TrialResult::NotTested => {
                (&mut row.doubts, CheckId::NotJudged)
            }
            TrialResult::Ok | TrialResult::Harm | TrialResult::Accepted => return,
        };

        if checks.is_empty() {
            list.push(finding(report, remark, default.name(), remedies));
        }
        for check in checks {
            list.push(finding(report, remark, check, remedies));
        }
    };

    for failover in &report.failovers {
        let mut remarks = failover.remarks.iter();
        if let Some(deciding) = remarks.find(|remark| remark.result == failover.result) {
            add(deciding, &failover.checks, &failover.remedies);
        }
    }
    for remark in &report.remarks {
        add(remark, &[], &[]);
    }

    row.update_verdict();
    row
}

fn finding(
    report: &OnRequestReport,
    remark: &RequestRemark,
    check: &str,
    remedies: &[String],
) -> TestFinding {
    TestFinding {
        check: check.to_owned(),
        cause: String::new(),
        subject: String::new(),
        request_kind: String::new(),
        keys: Default::default(),
        tolerated: 0,
        is_endless: false,
        is_doubt: remark.result != TrialResult::Failed,
        request: String::new(),
        why: remark.why.clone(),
        summary: None,
        remedies: remedies.to_vec(),
        diagnosis: None,
        placed_at: String::new(),
        stage: RequestStage::BeforeExecution,
        scenario: report.scenario.clone(),
        trace: None,
        file: report.file.clone(),
        replay: report.replay.clone(),
        keep: String::new(),
    }
}
