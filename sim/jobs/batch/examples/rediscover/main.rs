//! The benchmark of the fault search behind `reports/rediscovery.md`.
//!
//!     rediscover FILE            searches, writes the numbers to FILE, and prints the tables
//!     rediscover --check FILE    prints the tables of FILE, and repeats the beginning of each
//!                                row's first search
//!
//! Run it by `reports/regenerate rediscovery`.

mod search;

use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use rebound_batch::available_threads;
use rebound_sim::results::{CheckId, SweepReport};
use rebound_sim::scenario::{Plan, load, version_named};
use rebound_sim::valkey::InjectedDefect;
use serde::{Deserialize, Serialize};

use search::{
    BenchmarkTargetBug, FaultSearchBenchmark, FaultTimingStrategy, KnownFailureSignature,
    UnguidedTiming, median, rediscover,
};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// A base scenario, and the number of seeds after which a search gives up.
type Ground = (&'static str, u64);

const STANDALONE: Ground = ("anything", 2_000);
const CLUSTER: Ground = ("anything-cluster", 1_000);
const SENTINEL: Ground = ("anything-sentinel", 1_000);

const GUIDES: [UnguidedTiming; 3] = [
    Some(FaultTimingStrategy::Anywhere),
    Some(FaultTimingStrategy::Moments),
    None,
];
/// The searches for each target and strategy. A change of the model requires them all again.
const STARTS: usize = 7;
/// The number of seeds of a search that `--check` repeats.
const CHECKED: u64 = 20;

/// Hazards that 9.1 still has, by the scenarios that show them under an older version.
const OPEN: [(&str, &str, &str); 4] = [
    ("clean-arrivals", "bounce", "role-changes"),
    ("canary", "bounce", "mutual-replicas"),
    ("canary", "connection-storm", "by-client"),
    ("psync-reply-lost", "two-primaries", "one-written"),
];

/// A target, and the number of seeds needed to find it.
#[derive(PartialEq, Serialize, Deserialize)]
struct Row {
    searched: String,
    #[serde(rename = "behaviour")]
    version: String,
    /// A finding, or a defect.
    what: String,
    /// The scenarios that have the finding by the same means; none for a defect.
    scenarios: Vec<String>,
    most: u64,
    /// The seeds needed, by search strategy and start, as `rediscover` returns them.
    seeds: [Vec<u64>; 3],
}

/// The targets, with one row each.
#[derive(Default)]
struct Wanted(Vec<(FaultSearchBenchmark, Vec<Row>)>);

fn main() -> Result<ExitCode> {
    // Mutants are expected to panic.
    rebound_batch::panics::install_hook(false);
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [file] if file != "--check" => {
            let rows = Wanted::all()?.measure(STARTS, u64::MAX)?;
            let lines = rows.iter().map(serde_json::to_string);
            let lines = lines.collect::<serde_json::Result<Vec<_>>>()?;
            std::fs::write(file, format!("[\n{}\n]\n", lines.join(",\n")))?;
            print(&rows);
            Ok(ExitCode::SUCCESS)
        }
        [check, file] if check == "--check" => {
            let rows: Vec<Row> = serde_json::from_str(&std::fs::read_to_string(file)?)?;
            print(&rows);
            let then: Vec<Row> = rows.into_iter().map(Row::checked).collect();
            let now = Wanted::all()?.measure(1, CHECKED)?;
            for row in now.iter().filter(|row| !then.contains(row)) {
                eprintln!("{file} is stale: now {}", serde_json::to_string(row)?);
            }
            Ok(ExitCode::from(u8::from(then != now)))
        }
        _ => Err("usage: rediscover [--check] FILE".into()),
    }
}

fn scenario(name: &str) -> Result<Plan> {
    Ok(load(Path::new(&format!("scenarios/{name}.json")))?)
}

impl Wanted {
    /// Returns every defect, and every finding of the library's scenarios.
    fn all() -> Result<Wanted> {
        let mut wanted = Wanted::default();
        for defect in InjectedDefect::ALL {
            // Cluster defects come last in the enum.
            let ground = if defect < InjectedDefect::SecondVote {
                STANDALONE
            } else {
                CLUSTER
            };
            // A defect of one version can be the normal behaviour of an earlier one.
            for sound in ["8.0.1", "9.1.2"] {
                if let Some(broken) = version_named(sound)?.broken_by(defect) {
                    wanted.row(
                        ground,
                        sound,
                        BenchmarkTargetBug::Broken(broken),
                        defect.name(),
                    )?;
                    break;
                }
            }
        }
        for (name, check, cause) in OPEN {
            wanted.hazard(name, "9.1.2", check, cause)?;
        }
        let reports = std::fs::read_to_string("reports/scenarios.json")?;
        let mut reports: Vec<SweepReport> = serde_json::from_str(&reports)?;
        reports.retain(|report| !report.scenario.starts_with("anything"));
        for report in reports {
            for (check, causes) in &report.causes {
                // That check says what a run has not shown, which is no hazard.
                if check == CheckId::NotJudged.name() {
                    continue;
                }
                for cause in causes.keys() {
                    wanted.hazard(&report.scenario, &report.version, check, cause)?;
                }
            }
        }
        Ok(wanted)
    }

    fn hazard(&mut self, name: &str, version: &str, check: &str, cause: &str) -> Result<()> {
        let plan = scenario(name)?;
        let ground = match (&plan.cluster, &plan.sentinel) {
            (Some(_), _) => CLUSTER,
            (None, Some(_)) => SENTINEL,
            (None, None) => STANDALONE,
        };
        let known = BenchmarkTargetBug::Hazard(KnownFailureSignature::of(&plan, check, cause));
        let row = self.row(ground, version, known, &format!("{check}, {cause}"))?;
        row.scenarios.push(name.to_owned());
        Ok(())
    }

    /// Returns the row of a target, adding it if it is new.
    fn row(
        &mut self,
        ground: Ground,
        under: &str,
        known: BenchmarkTargetBug,
        what: &str,
    ) -> Result<&mut Row> {
        let (searched, most) = ground;
        let new = FaultSearchBenchmark {
            plan: Arc::new(scenario(searched)?),
            version: version_named(under)?,
            known: Vec::new(),
            most,
        };
        let is_same =
            |one: &FaultSearchBenchmark| one.plan.name == searched && one.version == new.version;
        let place = self.0.iter().position(|(one, _)| is_same(one));
        let place = place.unwrap_or_else(|| {
            self.0.push((new, Vec::new()));
            self.0.len() - 1
        });
        let (quarry, rows) = &mut self.0[place];
        let place = quarry.known.iter().position(|one| *one == known);
        let place = place.unwrap_or_else(|| {
            quarry.known.push(known);
            rows.push(Row {
                searched: searched.to_owned(),
                version: under.to_owned(),
                what: what.to_owned(),
                scenarios: Vec::new(),
                most,
                seeds: Default::default(),
            });
            rows.len() - 1
        });
        Ok(&mut rows[place])
    }

    fn measure(self, starts: usize, most: u64) -> Result<Vec<Row>> {
        let (mut quarries, mut rows): (Vec<_>, Vec<_>) = self.0.into_iter().unzip();
        for quarry in &mut quarries {
            quarry.most = quarry.most.min(most);
        }
        let each = |quarry| GUIDES.map(|guide| (quarry, guide));
        let searches: Vec<_> = quarries.iter().flat_map(each).collect();
        let found = rediscover(&searches, starts, available_threads())?;
        for (rows, by_guide) in rows.iter_mut().zip(found.chunks(GUIDES.len())) {
            for (place, row) in rows.iter_mut().enumerate() {
                row.seeds = std::array::from_fn(|guide| by_guide[guide][place].clone());
            }
        }
        Ok(rows.into_iter().flatten().collect())
    }
}

impl Row {
    /// Returns the row that `--check` computes if nothing has changed.
    fn checked(mut self) -> Row {
        for seeds in &mut self.seeds {
            let first = seeds.first().filter(|seeds| **seeds <= CHECKED);
            *seeds = vec![first.copied().unwrap_or(0)];
        }
        self
    }

    fn medians(&self) -> [Option<u64>; 3] {
        self.seeds.each_ref().map(|seeds| median(seeds, STARTS))
    }

    fn cells(&self) -> String {
        let cell =
            |median: Option<u64>| median.map_or(format!(">{}", self.most), |n| n.to_string());
        self.medians().map(cell).join(" | ")
    }

    /// Returns the medians of uniform and coverage-guided search, if either finds the target. A
    /// miss counts as found at the seed limit.
    fn compared(&self) -> Option<[u64; 2]> {
        let [uniform, _, coverage] = self.medians();
        uniform.or(coverage)?;
        Some([uniform, coverage].map(|median| median.unwrap_or(self.most)))
    }
}

fn print(rows: &[Row]) {
    let mut tables = Vec::new();
    for (searched, _) in [STANDALONE, CLUSTER, SENTINEL] {
        let rows = rows.iter().filter(|row| row.searched == searched);
        let (broken, hazards): (Vec<_>, Vec<_>) = rows.partition(|row| row.scenarios.is_empty());
        tables.push((format!("Hazards in `{searched}`"), hazards));
        tables.push((format!("Broken models in `{searched}`"), broken));
    }
    tables.retain(|(_, rows)| !rows.is_empty());
    println!("\n## In all\n");
    println!("| found by most searches | of | uniform | swarm | with coverage |");
    println!("|---|---:|---:|---:|---:|");
    for (heading, rows) in &tables {
        let found = [0, 1, 2].map(|guide| {
            let found = rows.iter().filter(|row| row.medians()[guide].is_some());
            found.count().to_string()
        });
        println!("| {heading} | {} | {} |", rows.len(), found.join(" | "));
    }
    println!(
        "\n| the slower of uniform and coverage needs | rows | coverage is sooner by, in the median | at least | at most |"
    );
    println!("|---|---:|---:|---:|---:|");
    for (which, seeds) in [
        ("any number of seeds", 1..=u64::MAX),
        ("up to 30", 1..=30),
        ("31 to 299", 31..=299),
        ("300 or more", 300..=u64::MAX),
    ] {
        let pairs = rows.iter().filter_map(Row::compared);
        let pairs = pairs.filter(|[one, other]| seeds.contains(one.max(other)));
        let mut ratios: Vec<f64> = pairs
            .map(|[slow, fast]| slow as f64 / fast as f64)
            .collect();
        ratios.sort_by(f64::total_cmp);
        if let (Some(least), Some(most)) = (ratios.first(), ratios.last()) {
            let (count, median) = (ratios.len(), ratios[ratios.len() / 2]);
            println!("| {which} | {count} | {median:.1} × | {least:.1} × | {most:.1} × |");
        }
    }
    for (heading, rows) in &tables {
        println!("\n## {heading}\n");
        println!("| what | under | uniform | swarm | with coverage |");
        println!("|---|---|---:|---:|---:|");
        for row in rows {
            let link = |name| format!("[`{name}`](../scenarios/{name}.json)");
            let links: Vec<String> = row.scenarios.iter().map(link).collect();
            let what = if links.is_empty() {
                format!("`{}`", row.what)
            } else {
                format!("{}, as in {}", row.what, links.join(", "))
            };
            println!("| {what} | `{}` | {} |", row.version, row.cells());
        }
    }
}
