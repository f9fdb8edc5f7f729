//! The remedies that change clients. Each function returns the parameters that one group lacks.

use rebound_diagnosis::report::ClientRemedy;
use rebound_engine::Duration;
use rebound_recipes::{CONNECT_TIMEOUT, KnownLibrary};
use rebound_sim::client::{
    DisconnectAction, ErrorAction, InitialTargetNode, Policy, RedirectAction,
    RedirectConnectionMode, RedirectScope, RefreshPolicy, RetryTarget, SelfRedirectAction,
    TimeoutAction, preset,
};
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_trial::features::oldest_version;

use super::ROW;
use crate::client_sentences::general_sentence;
use crate::recipe::{names_real_library, preset_name, usage_of};
use crate::remedy::Property::*;
use crate::remedy::Text::{Built, Fixed};
use crate::remedy::{Edit, Remedy, Situation};
use crate::setting_edit::SettingEdit;
use crate::symptom::Symptom::*;

const SECOND: Duration = Duration::secs(1);

const REACH_PRICE: &str = "The clients must be able to reach every node.";
const SLOT_MAP_PRICE: &str = "The nodes receive more CLUSTER SLOTS requests.";

/// The columns that the waits before a redirect share. A wait of over 500 ms would be an outage of
/// its own.
const WAIT: Remedy = Remedy {
    causes: &[Redirects],
    price: "Every redirect takes that long, and a longer disagreement still bounces.",
    properties: &[HidesHarm],
    ..ROW
};

/// The columns that the libraries' options for redirects share. A redirect would bypass a proxy or the
/// endpoint of a managed service, and Sentinel also covers a crash.
const REDIRECT_OPTION: Remedy = Remedy {
    causes: &[
        ClientNeeds(ClientRemedy::FindPrimary),
        ClientNeeds(ClientRemedy::FollowRedirects),
        ClientNeeds(ClientRemedy::ReconnectOnReadonly),
        Finding(Cause::Error("READONLY")),
        Finding(Cause::Error("REDIRECT")),
    ],
    applies: |at| {
        let is_direct = at.plan.proxies.is_empty() && at.plan.platform.is_none();
        let can_redirect = oldest_version(at.plan, at.version).capa;
        is_direct && can_redirect && at.plan.sentinel.is_none()
    },
    price: "The clients must be able to reach every node. After a redirect they keep that node's \
            address, and no longer follow a name.",
    properties: &[SuitsDeployments, SuitsAnyLibrary],
    ..ROW
};

pub(super) const ROWS: &[Remedy] = &[
    Remedy {
        name: "valkey-go-redirect",
        edit: clients("EnableRedirect, as in valkey-go-redirect", |plan, index| {
            turn_on_redirects(plan, index, "valkey-go")
        }),
        sentence: Fixed(
            "Turn on the client option `Standalone.EnableRedirect`, which valkey-go and rueidis have \
             since 1.0.67. The library `valkey-go-redirect` models that.",
        ),
        ..REDIRECT_OPTION
    },
    Remedy {
        name: "valkey-java-redirect",
        edit: clients(
            "RedirectConnectionProvider, as in valkey-java-redirect",
            |plan, index| turn_on_redirects(plan, index, "valkey-java"),
        ),
        sentence: Fixed(
            "Build the clients with a `RedirectConnectionProvider`, and five attempts within 10s. The \
             library `valkey-java-redirect` models that.",
        ),
        ..REDIRECT_OPTION
    },
    Remedy {
        name: "reconnect-on-self-redirect",
        // The client has followed the redirect, over a connection that no longer fits the name.
        causes: &[
            Finding(Cause::OwnName),
            ClientNeeds(ClientRemedy::ReconnectOnSelfRedirect),
        ],
        edit: clients(
            "reconnect after a self-redirect",
            reconnect_on_self_redirect,
        ),
        sentence: Built(|_| general_sentence(ClientRemedy::ReconnectOnSelfRedirect).to_owned()),
        price: "Each such redirect costs a lookup and a connection.",
        ..ROW
    },
    Remedy {
        name: "follow-target",
        causes: &[Finding(Cause::RepeatedRedirect)],
        edit: clients("go to the redirect's target", follow_target),
        sentence: Fixed(
            "Send a redirected command to the redirect's target, not to the same node again.",
        ),
        price: REACH_PRICE,
        ..ROW
    },
    Remedy {
        name: "follow-all",
        causes: &[Finding(Cause::Error("REDIRECT"))],
        edit: clients("follow every redirect", follow_all),
        sentence: Fixed(
            "Follow each redirect, also that of a transaction or a pipeline, instead of reporting it \
             as an error.",
        ),
        price: REACH_PRICE,
        ..ROW
    },
    Remedy {
        name: "start-at-primary",
        // The first redirect came from a node that the client need not have asked.
        causes: &[Finding(Cause::RoleChanges), Finding(Cause::ReplicaChain)],
        edit: clients("connect to the primary", start_at_primary),
        sentence: Fixed(
            "Connect to the primary first, and not to a replica or to a name that also leads to one.",
        ),
        price: "The clients need an address that leads to the primary.",
        properties: &[SuitsAnyLibrary],
        ..ROW
    },
    Remedy {
        name: "remember-primary",
        causes: &[
            Finding(Cause::RoleChanges),
            Finding(Cause::ReplicaChain),
            Finding(Cause::RepeatedRedirect),
            Finding(Cause::DeadTarget),
        ],
        edit: clients("remember the new primary", remember_primary),
        sentence: Fixed("After a redirect, send all further commands and retries to its target."),
        price: REACH_PRICE,
        ..ROW
    },
    Remedy {
        name: "keep-slot-map",
        // A client with a slot map skips the node whose news are late.
        causes: &[
            Finding(Cause::RepeatedRedirect),
            Finding(Cause::DeadTarget),
            Finding(Cause::SlotMigration),
            Finding(Cause::SetSlot),
            Finding(Cause::LateNews),
            Finding(Cause::SlotMoved),
        ],
        edit: clients("keep a slot map", keep_slot_map),
        sentence: Fixed(
            "Keep a slot map, send each command to its slot's owner, and fetch the map again after \
             MOVED.",
        ),
        price: SLOT_MAP_PRICE,
        ..ROW
    },
    Remedy {
        name: "retry-at-owner",
        // Only a node that is up can redirect, so a client that waits for the owner gets none.
        causes: &[Finding(Cause::RepeatedRedirect), Finding(Cause::DeadTarget)],
        edit: clients("retry at the slot's owner", retry_at_owner),
        sentence: Fixed(
            "After a connection error, fetch the slot map and retry at the slot's owner, not at a \
             random node.",
        ),
        price: SLOT_MAP_PRICE,
        ..ROW
    },
    Remedy {
        name: "set-timeouts",
        causes: &[ClientNeeds(ClientRemedy::SetTimeout)],
        edit: clients("client timeouts", set_timeouts),
        sentence: Built(|_| general_sentence(ClientRemedy::SetTimeout).to_owned()),
        price: "A slow or paused command fails, or is sent again and may run twice.",
        ..ROW
    },
    Remedy {
        name: "leave-replica",
        causes: &[ClientNeeds(ClientRemedy::ReconnectOnReadonly)],
        edit: clients("reconnect after READONLY", leave_replica),
        sentence: Built(|_| general_sentence(ClientRemedy::ReconnectOnReadonly).to_owned()),
        price: "That command still fails, and the next one needs a new connection.",
        ..ROW
    },
    Remedy {
        name: "follow-switches",
        causes: &[ClientNeeds(ClientRemedy::AskSentinelAgain)],
        edit: clients("follow +switch-master", follow_switches),
        sentence: Fixed(
            "Subscribe to +switch-master at a Sentinel, and move to the new primary at once.",
        ),
        price: "Each client keeps a connection to a Sentinel.",
        ..ROW
    },
    Remedy {
        name: "refresh-slot-map",
        causes: &[ClientNeeds(ClientRemedy::RefreshSlotMap)],
        edit: clients("refresh the slot map", refresh_slot_map),
        sentence: Built(|_| general_sentence(ClientRemedy::RefreshSlotMap).to_owned()),
        price: SLOT_MAP_PRICE,
        ..ROW
    },
    Remedy {
        name: "retry-sooner",
        causes: &[ClientNeeds(ClientRemedy::RetrySooner)],
        edit: clients("reconnect sooner", retry_sooner),
        sentence: Built(|_| general_sentence(ClientRemedy::RetrySooner).to_owned()),
        price: "A node that is down receives more connection attempts.",
        ..ROW
    },
    Remedy {
        name: "send-once",
        causes: &[RepeatedWrite],
        edit: clients("send a command once", send_once),
        sentence: Fixed(
            "After a timeout or a lost connection, report a command's outcome as unknown, instead of \
             sending it again.",
        ),
        price: "The application gets an error for a command that may have run.",
        ..ROW
    },
    Remedy {
        name: "recipe",
        causes: &[
            ClientNeeds(ClientRemedy::SetTimeout),
            ClientNeeds(ClientRemedy::ReconnectOnReadonly),
            ClientNeeds(ClientRemedy::AskSentinelAgain),
            ClientNeeds(ClientRemedy::RefreshSlotMap),
            ClientNeeds(ClientRemedy::RetrySooner),
            RepeatedWrite,
            Disruption,
        ],
        edit: Edit::Recipe,
        price: "See the comment \"Price\" in the recipe.",
        properties: &[SuitsDeployments],
        ..ROW
    },
    Remedy {
        name: "through-sentinel",
        causes: &[ClientNeeds(ClientRemedy::FindPrimary), Disruption],
        applies: |at| at.plan.sentinel.is_some(),
        edit: clients("connect through Sentinel", through_sentinel),
        sentence: Fixed("Make them ask the Sentinels for the primary."),
        price: "The clients need a library that supports Sentinel, and must be able to reach the \
                Sentinels.",
        properties: &[SuitsAnyLibrary],
        ..ROW
    },
    // Of the three waits, the two shortest that outlast the bounces are tried.
    Remedy {
        name: "wait-10ms",
        applies: |at| outlasts_bounces(at, 10),
        edit: clients("wait 10ms before a redirect", |plan, index| {
            wait(plan, index, 10)
        }),
        sentence: Fixed("Wait 10ms before following a redirect."),
        ..WAIT
    },
    Remedy {
        name: "wait-100ms",
        applies: |at| outlasts_bounces(at, 100),
        edit: clients("wait 100ms before a redirect", |plan, index| {
            wait(plan, index, 100)
        }),
        sentence: Fixed("Wait 100ms before following a redirect."),
        ..WAIT
    },
    Remedy {
        name: "wait-500ms",
        applies: |at| outlasts_bounces(at, 500) && !outlasts_bounces(at, 10),
        edit: clients("wait 500ms before a redirect", |plan, index| {
            wait(plan, index, 500)
        }),
        sentence: Fixed("Wait 500ms before following a redirect."),
        ..WAIT
    },
    Remedy {
        name: "ask-for-roles",
        // Without Sentinels, nothing else tells a client of standalone servers where the primary is.
        causes: &[Redirects, Outage],
        applies: |at| at.plan.sentinel.is_none() || at.symptoms.has(Redirects),
        edit: clients("find the primary with ROLE", ask_for_roles),
        sentence: Fixed(
            "After READONLY or a lost connection, ask each node for its ROLE every 100ms until one \
             is the primary. Do not send CLIENT CAPA redirect.",
        ),
        price: "Each client needs all addresses, and reads from a demoted primary until it writes.",
        properties: &[HidesHarm],
        ..ROW
    },
    Remedy {
        name: "back-off",
        causes: &[Redirects],
        edit: clients("back off before a bounce", back_off),
        sentence: Fixed(
            "Back off from 2ms to 500ms before returning to a node that has already redirected the \
             command.",
        ),
        price: "A command can wait for up to 500ms after the loop has ended.",
        properties: &[HidesHarm],
        ..ROW
    },
];

const fn clients(label: &'static str, parameters: fn(&Plan, usize) -> Vec<SettingEdit>) -> Edit {
    Edit::Clients { label, parameters }
}

/// Returns the parameters that are missing, from rows of that condition, a name and a value.
fn missing<const N: usize>(rows: [(bool, &'static str, &str); N]) -> Vec<SettingEdit> {
    let mut edits = Vec::new();
    for (is_missing, key, value) in rows {
        if is_missing {
            edits.push(SettingEdit::new(key, value));
        }
    }
    edits
}

/// A client without the capability gets no redirects outside a cluster.
fn gets_redirects(policy: &Policy) -> bool {
    policy.capa || policy.cluster.is_some()
}

fn gets_standalone_redirects(policy: &Policy) -> bool {
    policy.capa && policy.cluster.is_none()
}

fn reconnect_on_self_redirect(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    if let Some(cluster) = &policy.cluster {
        let resends = cluster.own_address == SelfRedirectAction::Resend;
        return missing([(resends, "cluster.own_address", "reconnect")]);
    }

    let reuses_connection = policy.capa && policy.reach == RedirectConnectionMode::Warm;
    missing([(reuses_connection, "reach", "dial")])
}

/// Chooses the `-redirect` preset of `library`, if the group has that library and follows no redirect.
fn turn_on_redirects(plan: &Plan, index: usize, library: &str) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    let follows = policy.capa && policy.redirect == RedirectAction::Follow;
    let own = preset_name(plan, index).and_then(preset);
    let has_library = own.is_some_and(|own| own.name == library);
    missing([(
        has_library && !follows,
        "preset",
        &format!("{library}-redirect"),
    )])
}

fn follow_target(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    let stays = gets_redirects(policy) && policy.same_node_only;
    missing([(stays, "same_node_only", "false")])
}

fn follow_all(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    if !gets_redirects(policy) {
        return Vec::new();
    }

    missing([
        (
            policy.redirect == RedirectAction::Surface,
            "redirect",
            "follow",
        ),
        (!policy.follow_transactions, "follow_transactions", "true"),
        (!policy.follow_pipelines, "follow_pipelines", "true"),
    ])
}

/// A group that reads from replicas starts there on purpose.
fn start_at_primary(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let group = &plan.groups[index];
    if !gets_standalone_redirects(&group.policy) || group.policy.readonly {
        return Vec::new();
    }

    let mut nodes = group
        .start
        .iter()
        .flat_map(|address| match plan.dns_name_at(*address) {
            Some(name) => plan.names[name].to_vec(),
            None => plan.addresses.node(*address).into_iter().collect(),
        });
    let Some(replica) = nodes.find(|node| plan.root_of(*node) != *node) else {
        return Vec::new();
    };
    vec![SettingEdit::new(
        "start",
        plan.node_name(plan.root_of(replica)),
    )]
}

fn remember_primary(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    let forgets = gets_standalone_redirects(policy) && policy.scope == RedirectScope::Command;
    missing([(forgets, "scope", "client")])
}

fn keep_slot_map(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let Some(cluster) = &plan.groups[index].policy.cluster else {
        return Vec::new();
    };

    let has_no_map = cluster.send_to != InitialTargetNode::Owner;
    let is_lazy = cluster.on_moved != RefreshPolicy::AtOnce;
    missing([
        (has_no_map, "cluster.send_to", "owner"),
        (!cluster.moved_corrects, "cluster.moved_corrects", "true"),
        (is_lazy, "cluster.on_moved", "at-once"),
    ])
}

fn retry_at_owner(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let cluster = plan.groups[index].policy.cluster.as_ref();
    let retries_elsewhere =
        cluster.is_some_and(|cluster| cluster.retry_at != RetryTarget::RefreshedOwner);
    missing([(retries_elsewhere, "cluster.retry_at", "refreshed-owner")])
}

/// Returns the timeouts of the recipes. Any read timeout would break a blocking call without a limit,
/// so such a group gets none.
fn set_timeouts(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let group = &plan.groups[index];
    let policy = &group.policy;
    let usage = usage_of(group);
    let mut settings = Vec::new();

    if policy.dial_timeout > CONNECT_TIMEOUT {
        settings.push(SettingEdit::new("dial_timeout", CONNECT_TIMEOUT));
    }

    if !usage.blocks_endlessly {
        let advised = usage.read_timeout();
        if policy.command_timeout.is_none_or(|own| own > advised) {
            settings.push(SettingEdit::new("command_timeout", advised));
        }
        if policy.on_timeout == TimeoutAction::Keep {
            settings.push(SettingEdit::new("on_timeout", "close"));
        }
    }
    settings
}

fn leave_replica(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let action = &plan.groups[index].policy.on_readonly;
    let stays = matches!(action, ErrorAction::Surface | ErrorAction::Retry { .. });
    missing([(stays, "on_readonly", "leave")])
}

fn follow_switches(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let sentinel = plan.groups[index].policy.sentinel.as_ref();
    let is_late = sentinel.is_some_and(|sentinel| sentinel.on_switch != Some(Duration::ZERO));
    missing([(is_late, "sentinel.on_switch", "0s")])
}

fn refresh_slot_map(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let cluster = plan.groups[index].policy.cluster.as_ref();
    let is_late = cluster.is_some_and(|cluster| cluster.on_trouble != RefreshPolicy::AtOnce);
    missing([(is_late, "cluster.on_trouble", "at-once")])
}

/// Limits the pause between two connection attempts to a second.
fn retry_sooner(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let backoff = &plan.groups[index].policy.dial_backoff;

    // The cap applies after the growth and the jitter, so it limits every kind of backoff. A coarse
    // timer would round the capped wait up again.
    let (_, longest_wait) = backoff.bounds(u32::MAX);
    let is_coarse = backoff.tick.is_some_and(|tick| tick > SECOND);
    missing([
        (longest_wait > SECOND, "dial_backoff.cap", "1s"),
        (is_coarse, "dial_backoff.tick", "1s"),
    ])
}

fn send_once(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let resends = plan.groups[index].policy.timeout_resends != Some(0);
    missing([(resends, "timeout_resends", "0")])
}

/// Chooses the Sentinel client of the group's library. If Rebound models none, a generic client that
/// follows Sentinel's guidelines stands in for it.
fn through_sentinel(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    if plan.groups[index].policy.sentinel.is_some() {
        return Vec::new();
    }

    let of_library = |name: &str| preset(&format!("{name}-sentinel"));
    let mut own = None;
    if names_real_library(plan, index)
        && let Some(current) = preset_name(plan, index)
    {
        own = of_library(current)
            .or_else(|| of_library(KnownLibrary::with_recipe_for(current)?.name));
    }
    let name = own.map_or("sentinel-aware", |preset| preset.name);
    vec![SettingEdit::new("preset", name)]
}

/// The run shows only a part of the time in which the nodes disagreed, so a wait must be twice that.
fn outlasts_bounces(at: &Situation<'_>, millis: u64) -> bool {
    Duration::millis(millis) >= at.symptoms.longest_bounce.times(2)
}

fn constant_backoff(time: Duration) -> String {
    format!(r#"{{"low":"{time}","high":"{time}","base":"{time}","factor":1}}"#)
}

fn wait(plan: &Plan, index: usize, millis: u64) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    let time = Duration::millis(millis);
    let (shortest, _) = policy.redirect_delay.bounds(0);
    let is_sooner = gets_redirects(policy) && shortest < time;
    missing([(is_sooner, "redirect_delay", &constant_backoff(time))])
}

/// A client with Sentinels asks those, and one that reads from replicas means to.
fn ask_for_roles(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    if policy.cluster.is_some() || policy.sentinel.is_some() || policy.readonly {
        return Vec::new();
    }

    let backoff = constant_backoff(Duration::millis(100));
    let search = format!(r#"{{"rediscover":{{"attempts":100,"backoff":{backoff}}}}}"#);
    let after_readonly = matches!(policy.on_readonly, ErrorAction::Rediscover { .. });
    let after_loss = matches!(policy.on_disconnect, DisconnectAction::Rediscover { .. });
    missing([
        (policy.capa, "capa", "false"),
        (!after_readonly, "on_readonly", &search),
        (!after_loss, "on_disconnect", &search),
    ])
}

fn back_off(plan: &Plan, index: usize) -> Vec<SettingEdit> {
    let policy = &plan.groups[index].policy;
    let lacks_guard = gets_redirects(policy) && policy.bounce_guard.is_none();
    let guard = r#"{"low":"1ms","high":"500ms","base":"2ms","factor":2}"#;
    missing([(lacks_guard, "bounce_guard", guard)])
}
