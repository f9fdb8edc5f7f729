//! Generated scenarios with steady background load, whose finding needs a rare coincidence.

use rebound_generate::Draw;
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Plan, parse};

/// A scenario with a defect, and the same without it.
pub struct RareScenario {
    pub plan: Plan,
    pub fixed: Plan,
    /// The check that the coincidence makes fail.
    pub check: CheckId,
}

/// The text of a scenario, and the replacement in it that removes its defect.
struct Template {
    text: String,
    fix: (&'static str, &'static str),
    check: CheckId,
}

type TemplateGenerator = fn(&mut Draw) -> Template;

const KINDS: [(&str, TemplateGenerator); 15] = [
    ("reader", reader_meets_hand_over),
    ("newcomer", newcomer_meets_hand_over),
    ("odd-command", odd_command_meets_hand_over),
    ("readonly-error", writer_gets_readonly),
    ("tryagain", reader_gets_tryagain),
    ("slow-hand-over", loss_outlasts_timeout),
    ("split-slot", mget_meets_resharding),
    ("slow-cluster-failover", loss_delays_cluster_failover),
    ("served-write", demoted_primary_serves_write),
    ("expired-hold", loss_outlasts_hold),
    ("takeover", write_meets_takeover),
    ("sentinel-power-loss", sentinel_primary_loses_last_write),
    ("cluster-power-loss", cluster_primary_loses_last_write),
    ("reset", reset_hits_promotion),
    ("coordinated-reset", reset_hits_coordinated_promotion),
];

/// Returns the scenario with this number. Consecutive ones are of different kinds.
pub fn generate(number: u64) -> RareScenario {
    let (kind, generate) = KINDS[number as usize % KINDS.len()];
    let template = generate(&mut Draw::of(number, "rare"));
    let text = format!("name: {kind}-{number}\n{}", template.text);

    let (defect, repair) = template.fix;
    assert!(text.contains(defect), "{kind} lacks its defect");
    let plan_of = |text: &str| parse(text, "rare.yaml").unwrap_or_else(|error| panic!("{error}"));
    RareScenario {
        plan: plan_of(&text),
        fixed: plan_of(&text.replace(defect, repair)),
        check: template.check,
    }
}

const PAIR: &str = "nodes: [{name: old}, {name: new, replica_of: old}]";
const REDIRECTING: &str = "valkey-go-redirect";
const CLUSTER: &str = "cluster: {shards: 3, replicas: 1}";

/// Returns a constant or a log-normal latency.
fn latency(draw: &mut Draw) -> String {
    let median = draw.between(20, 50);
    if draw.once_in(2) {
        format!("{median}us")
    } else {
        format!(
            "{{log_normal: {{median: {median}us, p99: {}us}}}}",
            3 * median
        )
    }
}

/// Returns the field `network`, with a loss in this range of parts per million.
fn network(draw: &mut Draw, (least, most): (u64, u64)) -> String {
    let loss = draw.between(least, most);
    format!(
        "network: {{latency: {}, loss: 0.{loss:04}%}}",
        latency(draw)
    )
}

/// Returns a group of busy clients.
fn load(draw: &mut Draw, library: &str, command: &str) -> String {
    let count = draw.between(2, 4);
    let think = draw.between(3, 8);
    format!(
        "{{name: load, count: {count}, library: {library}, workload: {{mix: {{{command}: 1}}, \
         own_keys: true, pace: {{closed: {{think: {think}ms}}}}}}}}"
    )
}

/// Returns a group of busy readers that no node redirects.
fn replica_readers(draw: &mut Draw) -> String {
    load(draw, REDIRECTING, "get").replace("name: load,", "name: load, readonly: true,")
}

/// Returns one client, whose mean pause lies in this range of milliseconds.
fn rare_client(draw: &mut Draw, library: &str, mix: &str, (least, most): (u64, u64)) -> String {
    let pause = draw.between(least, most);
    let pace = if draw.once_in(3) {
        format!("open: {{every: {pause}ms, max_open: 10}}")
    } else {
        format!("closed: {{think: {pause}ms}}")
    };
    format!("{{name: rare, library: {library}, workload: {{mix: {{{mix}}}, pace: {{{pace}}}}}}}")
}

/// Returns the timeline and the phases of a scenario with one step.
fn step(draw: &mut Draw, action: &str, load_after_ms: u64) -> String {
    let at = draw.between(200, 600);
    format!(
        "timeline: [{{at: {at}ms, do: {action}}}]\nphases: {{load_until: {}ms}}",
        at + load_after_ms
    )
}

/// Returns a pair with a `FAILOVER`.
fn planned(draw: &mut Draw, defect: &str, loss: (u64, u64), groups: &[String]) -> String {
    let network = network(draw, loss);
    let step = step(
        draw,
        "{command: {node: old, run: [FAILOVER TIMEOUT 10000]}}",
        1_500,
    );
    format!(
        "{defect}\n{PAIR}\n{network}\nclients: [{}]\n{step}\n",
        groups.join(", ")
    )
}

fn bounce_on_release_candidate(draw: &mut Draw, rare: String) -> Template {
    let groups = [replica_readers(draw), rare];
    Template {
        text: planned(draw, "version: 8.0.0-rc1", (0, 0), &groups),
        fix: ("8.0.0-rc1", "'9.1'"),
        check: CheckId::Bounce,
    }
}

fn reader_meets_hand_over(draw: &mut Draw) -> Template {
    let library = draw.one_of(&[REDIRECTING, "valkey-java-redirect", "warm"]);
    let rare = rare_client(draw, library, "get: 1", (5_000, 10_000));
    bounce_on_release_candidate(draw, rare)
}

fn newcomer_meets_hand_over(draw: &mut Draw) -> Template {
    let rare = format!(
        "{{name: rare, library: {REDIRECTING}, arrive: {{from: 0s, to: 4s}}, \
         workload: {{mix: {{get: 1}}, commands: 1}}}}"
    );
    let mut template = bounce_on_release_candidate(draw, rare);
    let (start, _) = template.text.split_once("phases:").expect("phases");
    template.text = format!("{start}phases: {{load_until: 4500ms}}\n");
    template
}

fn odd_command_meets_hand_over(draw: &mut Draw) -> Template {
    let rare = rare_client(draw, REDIRECTING, "ping: 500, get: 1", (10, 20));
    bounce_on_release_candidate(draw, rare)
}

/// Returns a pair in which a rare `command` meets a hand-over that has `defect`.
fn rare_command(draw: &mut Draw, defect: &str, command: &str, background: &str) -> String {
    let mix = format!("{command}: 1");
    let groups = [
        load(draw, REDIRECTING, background),
        rare_client(draw, REDIRECTING, &mix, (5_000, 10_000)),
    ];
    planned(draw, defect, (0, 0), &groups)
}

fn writer_gets_readonly(draw: &mut Draw) -> Template {
    Template {
        text: rare_command(draw, "version: state-check", "set", "get"),
        fix: ("state-check", "merged"),
        check: CheckId::ErrorSurfaced,
    }
}

fn reader_gets_tryagain(draw: &mut Draw) -> Template {
    Template {
        text: rare_command(
            draw,
            "rule: {hand-over reads: error TRYAGAIN}",
            "get",
            "set",
        ),
        fix: ("error TRYAGAIN", "hold"),
        check: CheckId::ErrorSurfaced,
    }
}

fn demoted_primary_serves_write(draw: &mut Draw) -> Template {
    Template {
        text: rare_command(draw, "rule: {hand-over writes: serve}", "set", "get"),
        fix: ("writes: serve", "writes: hold"),
        check: CheckId::LostWrite,
    }
}

fn loss_outlasts_timeout(draw: &mut Draw) -> Template {
    let library = "{preset: valkey-go-redirect, command_timeout: 1500ms}";
    let groups = [load(draw, library, "set")];
    Template {
        text: planned(draw, "version: '9.1'", (30, 80), &groups),
        fix: ("timeout: 1500ms", "timeout: 60s"),
        check: CheckId::ErrorSurfaced,
    }
}

fn loss_outlasts_hold(draw: &mut Draw) -> Template {
    let groups = [load(draw, REDIRECTING, "set")];
    let rule = "rule: {hand-over: hold 300ms then serve}";
    Template {
        text: planned(draw, rule, (20, 60), &groups),
        fix: ("hold 300ms then serve", "hold"),
        check: CheckId::LostWrite,
    }
}

fn mget_meets_resharding(draw: &mut Draw) -> Template {
    let network = network(draw, (0, 0));
    let load = load(draw, "valkey-go-cluster", "set").replace("own_keys: true, ", "");
    let rare = rare_client(draw, "jedis-cluster", "mget: 1", (200, 400));
    // The keys with the hash tag 3 have this slot.
    let action = "{reshard: {from: shard-0-0, to: shard-1-0, slots: ['1584']}}";
    let step = step(draw, action, 500);
    Template {
        text: format!(
            "cluster: {{shards: 2, replicas: 0, keys_per_tag: 10}}\n{network}\n\
             clients: [{load}, {rare}]\n{step}\n"
        ),
        fix: ("jedis-cluster", "valkey-go-cluster"),
        check: CheckId::ErrorSurfaced,
    }
}

fn loss_delays_cluster_failover(draw: &mut Draw) -> Template {
    let network = format!(
        "network: {{latency: {}, paths: [{{from: bus, to: bus, loss: 0.00{}%}}]}}",
        latency(draw),
        draw.between(1, 3)
    );
    let load = load(
        draw,
        "{preset: valkey-go-cluster, command_timeout: 150ms}",
        "set",
    );
    let step = step(
        draw,
        "{command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}",
        1_000,
    );
    Template {
        text: format!("{CLUSTER}\n{network}\nclients: [{load}]\n{step}\n"),
        fix: ("timeout: 150ms", "timeout: 60s"),
        check: CheckId::ErrorSurfaced,
    }
}

fn write_meets_takeover(draw: &mut Draw) -> Template {
    let network = network(draw, (0, 0));
    let load = load(draw, "valkey-go-cluster", "get");
    let rare = rare_client(draw, "valkey-go-cluster", "set: 1", (400, 800));
    let action = "{command: {node: shard-0-1, run: [CLUSTER FAILOVER TAKEOVER]}}";
    let step = step(draw, action, 500);
    Template {
        text: format!(
            "{CLUSTER}\n{network}\nchecks: {{two-primaries: {{allowed_for: 100ms}}}}\n\
             clients: [{load}, {rare}]\n{step}\n"
        ),
        fix: (" TAKEOVER", ""),
        check: CheckId::LostWrite,
    }
}

/// Returns a power loss of `primary`. Unlike a crash, it ends the retransmission of the last write.
fn power_loss(draw: &mut Draw, servers: &str, primary: &str, library: &str) -> Template {
    let network = network(draw, (40, 100));
    let load = load(draw, library, "set");
    let step = step(draw, &format!("{{host_down: {{node: {primary}}}}}"), 3_000);
    Template {
        text: format!("{servers}\n{network}\nclients: [{load}]\n{step}\n"),
        fix: ("host_down", "crash"),
        check: CheckId::LostWrite,
    }
}

fn sentinel_primary_loses_last_write(draw: &mut Draw) -> Template {
    let servers = format!("{PAIR}\nsentinel: {{down_after: 1s}}");
    power_loss(draw, &servers, "old", "valkey-go-sentinel")
}

fn cluster_primary_loses_last_write(draw: &mut Draw) -> Template {
    let servers = format!("{CLUSTER}\nconfig: {{cluster-node-timeout: 500ms}}");
    power_loss(draw, &servers, "shard-0-0", "valkey-go-cluster")
}

/// Adds a reset of the hand-over's connection, at any time at which that may exist.
fn with_random_reset(text: String) -> Template {
    let fault = "{between: [200ms, 1600ms], do: {reset: {from: old, to: new}}}";
    Template {
        text: format!("{text}faults: {{may: [{fault}]}}\n"),
        fix: ("'9.1'", "9.1+idempotent-promotion"),
        check: CheckId::TwoPrimaries,
    }
}

fn reset_hits_promotion(draw: &mut Draw) -> Template {
    let groups = [load(draw, REDIRECTING, "set")];
    with_random_reset(planned(draw, "version: '9.1'", (0, 0), &groups))
}

fn reset_hits_coordinated_promotion(draw: &mut Draw) -> Template {
    let network = network(draw, (0, 0));
    let load = load(draw, "valkey-go-sentinel", "set");
    let step = step(draw, "{sentinel: {failover: coordinated}}", 2_000);
    with_random_reset(format!(
        "version: '9.1'\n{PAIR}\nsentinel: {{down_after: 1s}}\n{network}\n\
         clients: [{load}]\n{step}\n"
    ))
}
