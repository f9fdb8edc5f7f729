//! Validation of a scenario's network settings: latency and loss profiles, paths and TCP timers.

use std::sync::LazyLock;

use super::names::ScenarioNameTable;
use super::{FieldError, Result, check};
use crate::scenario::format::{NetworkSection, TcpTimersSection};
use crate::scenario::percentage::LossRate;
use crate::scenario::plan::{HostSelector, NetworkPathPlan, NetworkPlan};
use crate::scenario::string_or_object::{DelayDistributionShape, LatencySpec};
use rebound_engine::{Distribution, Duration};
use rebound_net::{LatencyLossProfile, TcpTimers};

const MAX_PATHS: usize = 1_000;

/// The latency within one availability zone, where round trips take 0.2 to 0.5 ms. Its table takes
/// longer to compute than the rest of a small plan.
static DEFAULT_LATENCY: LazyLock<Distribution> = LazyLock::new(|| {
    Distribution::log_normal(Duration::micros(120), Duration::micros(400)).expect("they ascend")
});

pub(in crate::scenario) fn is_default_latency(latency: &Distribution) -> bool {
    *latency == *DEFAULT_LATENCY
}

/// Resolves the `network` section. Profile 0 and path 0 are the default, from all hosts to all. A
/// listed path changes that profile, and its backward direction changes the forward one.
pub fn network(written: &NetworkSection, names: &ScenarioNameTable<'_>) -> Result<NetworkPlan> {
    let default = LatencyLossProfile {
        latency: match &written.latency {
            Some(latency) => resolve_distribution("network.latency", latency)?,
            None => DEFAULT_LATENCY.clone(),
        },
        loss: written.loss.unwrap_or_default().probability(),
    };
    let mut profiles = vec![default];
    let mut paths = vec![NetworkPathPlan {
        from: HostSelector::All,
        to: HostSelector::All,
        forward: 0,
        backward: 0,
    }];

    for (index, path) in written.paths.iter().enumerate() {
        let at = format!("network.paths[{index}]");
        let ends = names.ends(&at, &path.from, &path.to, false)?;
        let forward = intern_profile(&mut profiles, 0, &at, path.latency.as_ref(), path.loss)?;
        let backward = match &path.backward {
            Some(back) => intern_profile(
                &mut profiles,
                forward,
                &format!("{at}.backward"),
                back.latency.as_ref(),
                back.loss,
            )?,
            None => forward,
        };

        paths.extend(ends.into_iter().map(|(from, to)| NetworkPathPlan {
            from,
            to,
            forward,
            backward,
        }));
        // The default path does not count.
        if paths.len() > MAX_PATHS + 1 {
            bail!(
                "network.paths",
                "more than {MAX_PATHS} paths, counting each pair of names as one"
            );
        }
    }

    Ok(NetworkPlan {
        tcp: resolve_tcp_timers(&written.tcp)?,
        profiles,
        paths,
    })
}

/// Returns the index of the profile at `base` with these overrides, adding it if it is new.
fn intern_profile(
    profiles: &mut Vec<LatencyLossProfile>,
    base: usize,
    path: &str,
    latency: Option<&LatencySpec>,
    loss: Option<LossRate>,
) -> Result<usize> {
    let mut profile = profiles[base].clone();
    if let Some(latency) = latency {
        profile.latency = resolve_distribution(&format!("{path}.latency"), latency)?;
    }
    if let Some(loss) = loss {
        profile.loss = loss.probability();
    }
    if let Some(index) = profiles.iter().position(|known| *known == profile) {
        return Ok(index);
    }
    profiles.push(profile);
    Ok(profiles.len() - 1)
}

pub(super) fn resolve_distribution(path: &str, latency: &LatencySpec) -> Result<Distribution> {
    match latency {
        LatencySpec::Constant(span) => {
            check::not_longer_than_a_run(path, *span)?;
            Ok(Distribution::Constant(*span))
        }
        LatencySpec::Shape(written) => resolve_shape(path, written),
    }
}

fn resolve_shape(path: &str, shape: &DelayDistributionShape) -> Result<Distribution> {
    let problem = |message| FieldError::new(path, message);
    let distribution = match shape {
        DelayDistributionShape::Uniform { low, high } => {
            check::ordered(format!("{path}.uniform"), *low, *high)?;
            Distribution::Uniform {
                low: *low,
                high: *high,
            }
        }
        DelayDistributionShape::LogNormal { median, p99 } => {
            check::not_longer_than_a_run(format!("{path}.log_normal.p99"), *p99)?;
            Distribution::log_normal(*median, *p99).map_err(problem)?
        }
        DelayDistributionShape::Empirical(points) => {
            let points: Vec<_> = points.iter().map(|point| (point.ppm, point.is)).collect();
            Distribution::empirical(&points).map_err(problem)?
        }
    };
    check::not_longer_than_a_run(path, distribution.longest())?;
    Ok(distribution)
}

/// The size in bytes of the shortest cluster bus message (`clusterMsg`). Most are about as long.
const BUS_PACKET: u32 = 2_256;
/// The size in bytes of the IP and TCP headers, with timestamps.
const HEADERS: u32 = 52;

fn resolve_tcp_timers(written: &TcpTimersSection) -> Result<TcpTimers> {
    let default = TcpTimers::default();
    let tcp = TcpTimers {
        rto_min: written.rto_min.unwrap_or(default.rto_min),
        syn_timeout: written.syn_timeout.unwrap_or(default.syn_timeout),
        syn_retries: written.syn_retries.unwrap_or(default.syn_retries),
        syn_linear_timeouts: written
            .syn_linear_timeouts
            .unwrap_or(default.syn_linear_timeouts),
        retries_limit: written.retries_limit.unwrap_or(default.retries_limit),
        delayed_ack: match written.mtu {
            Some(mtu) if mtu >= BUS_PACKET + HEADERS => TcpTimers::DELAYED_ACK,
            Some(_) | None => Duration::ZERO,
        },
        ..default
    };
    check::require_positive("network.tcp.rto_min", tcp.rto_min)?;
    check::require_positive("network.tcp.syn_timeout", tcp.syn_timeout)?;
    check::require_positive("network.tcp.retries_limit", tcp.retries_limit)?;
    check::between("network.tcp.syn_retries", tcp.syn_retries, 0, 30)?;
    let linear = u64::from(tcp.syn_linear_timeouts);
    check::between("network.tcp.syn_linear_timeouts", linear, 0, 30)?;
    let mtu = u64::from(written.mtu.unwrap_or(1_500));
    check::between("network.tcp.mtu", mtu, 576, 65_536)?;
    Ok(tcp)
}
