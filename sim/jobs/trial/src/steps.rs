//! Constructors of the steps and actions from which failovers are built.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState;
use rebound_scenario::scenario::steps::{
    ActionSpec, NameList, PathEndHosts, PathOutageSpec, RawCommandSpec, StepSpec, VersionName,
    WaitSpec,
};

/// Returns a step without a time. It happens when the failover begins.
pub fn first(action: ActionSpec) -> StepSpec {
    StepSpec {
        action: Some(action),
        ..StepSpec::default()
    }
}

pub fn then(action: impl Into<Option<ActionSpec>>) -> StepSpec {
    StepSpec {
        then: true,
        action: action.into(),
        ..StepSpec::default()
    }
}

pub fn after(delay: Duration, action: impl Into<Option<ActionSpec>>) -> StepSpec {
    StepSpec {
        after: Some(delay),
        ..then(action)
    }
}

/// Returns a step that waits for a state, of a node or of the whole deployment.
pub fn once<'a>(
    node: impl Into<Option<&'a str>>,
    is: AwaitedState,
    action: impl Into<Option<ActionSpec>>,
) -> StepSpec {
    let node = node.into().map(str::to_owned);
    StepSpec {
        wait_for: Some(WaitSpec {
            node,
            is,
            within: None,
        }),
        ..then(action)
    }
}

/// Returns a step that is skipped unless the node already has a state.
pub(crate) fn if_now(node: &str, is: AwaitedState, action: ActionSpec) -> StepSpec {
    StepSpec {
        wait_for: Some(WaitSpec {
            node: Some(node.to_owned()),
            is,
            within: Some(Duration::millis(1)),
        }),
        ..optional(then(action))
    }
}

pub(crate) fn optional(mut step: StepSpec) -> StepSpec {
    step.may_fail = true;
    step
}

pub fn command(node: &str, text: impl Into<String>) -> ActionSpec {
    ActionSpec::Command {
        node: node.to_owned(),
        run: vec![text.into()],
    }
}

/// Returns a command that only real servers have.
pub fn send<'a>(node: &str, words: impl IntoIterator<Item = &'a str>) -> ActionSpec {
    let words = words.into_iter().map(str::to_owned).collect();
    ActionSpec::Send {
        node: node.to_owned(),
        run: vec![RawCommandSpec::Arguments(words)],
        connection: 0,
    }
}

pub fn point(name: &str, node: &str) -> ActionSpec {
    ActionSpec::Point {
        name: name.to_owned(),
        to: NameList::One(node.to_owned()),
    }
}

pub(crate) fn kill(node: &str, restart_after: Option<Duration>) -> ActionSpec {
    let node = node.to_owned();
    ActionSpec::Crash {
        node,
        restart_after,
    }
}

pub(crate) fn freeze(node: &str, lasts: Duration) -> ActionSpec {
    let node = node.to_owned();
    ActionSpec::Pause {
        node,
        lasts: Some(lasts),
    }
}

pub(crate) fn terminate(node: &str, grace: Option<Duration>) -> ActionSpec {
    let node = node.to_owned();
    ActionSpec::Terminate { node, grace }
}

pub(crate) fn restart(node: &str, version: Option<&str>) -> ActionSpec {
    ActionSpec::Restart {
        node: node.to_owned(),
        version: version.map(|name| VersionName(name.to_owned())),
        address: None,
        old_address: None,
    }
}

pub fn hosts(names: &[&str]) -> PathEndHosts {
    PathEndHosts(names.iter().map(ToString::to_string).collect())
}

/// Returns the connections that `from` opens to `to`.
pub fn path(from: &str, to: &[&str], lasts: Duration) -> PathOutageSpec {
    PathOutageSpec {
        from: hosts(&[from]),
        to: hosts(to),
        both_ways: false,
        direction: None,
        lasts: Some(lasts),
    }
}

/// Resets the connections that `from` has opened to `to`.
pub fn reset(from: &str, to: &str) -> ActionSpec {
    ActionSpec::Reset {
        from: hosts(&[from]),
        to: hosts(&[to]),
        both_ways: false,
        orderly: false,
        only_request: false,
    }
}

/// Closes the connections that `from` has opened to `to` with a FIN. Data in flight is lost.
pub fn close(from: &str, to: &str) -> ActionSpec {
    ActionSpec::Reset {
        from: hosts(&[from]),
        to: hosts(&[to]),
        both_ways: false,
        orderly: true,
        only_request: false,
    }
}

/// Drops all packets between two sets of hosts.
pub(crate) fn cut(one: &str, others: &[&str], lasts: Duration) -> ActionSpec {
    ActionSpec::Cut(PathOutageSpec {
        both_ways: true,
        ..path(one, others, lasts)
    })
}
