//! The [`stateright::Model`] of a scenario.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rebound_engine::Time;
use rebound_sim::client::{Client, ClientId};
use rebound_sim::results::CheckId;
use rebound_sim::valkey::{NodeId, Server, WriteId};
use stateright::{Model, Property};

use crate::interned::Interned;
use crate::scenario::{MAX_WRITES, START_TIME, UntimedScenario};
use crate::state::{
    ExploredClientState, ExploredNodeState, FaultBudget, ModelCheckerState, ServerWithConfig,
    ValueSet,
};
use crate::step::SearchStep;
use crate::transition::{ExploredNetworkEvent, TransitionBuffers, TransitionExecutor};
use crate::violations::{CHECKS, ViolatedChecks};
use crate::wire::ConnectionDirection;

/// The state space of a scenario within bounds.
pub(crate) struct ScenarioStateSpace {
    pub scenario: UntimedScenario,
    scratch: Mutex<TransitionBuffers>,
    /// A bit for each check whose first violation has been reported.
    reported_checks: AtomicU8,
    checks: Vec<CheckId>,
    /// Set to end the search.
    halt: Arc<AtomicBool>,
    /// The number of states that may still be expanded.
    remaining_states: AtomicU64,
    /// The number of states at each depth so far.
    widths: Mutex<Vec<u64>>,
}

impl ScenarioStateSpace {
    /// Creates the model. The search ends once `halt` is set, which the model itself does after
    /// `most` states.
    pub(crate) fn new(
        scenario: UntimedScenario,
        checks: &[CheckId],
        halt: &Arc<AtomicBool>,
        most: u64,
    ) -> ScenarioStateSpace {
        ScenarioStateSpace {
            scenario,
            scratch: Mutex::default(),
            reported_checks: AtomicU8::new(0),
            checks: checks.to_vec(),
            halt: Arc::clone(halt),
            remaining_states: AtomicU64::new(most),
            widths: Mutex::default(),
        }
    }

    /// Lifts the state limit, so that `stateright` can replay the path to a discovery.
    pub(crate) fn lift_limit(&self) {
        self.remaining_states.store(u64::MAX, Ordering::Relaxed);
    }

    /// Returns the initial state, in which the replicas are synchronized and no client has started.
    pub(crate) fn initial_state(&self) -> ModelCheckerState {
        let UntimedScenario { plan, bounds, .. } = &self.scenario;
        let node = |(index, node): (usize, &rebound_sim::scenario::NodePlan)| {
            let id = NodeId(index as u16);
            let mut server = Server::new(id);
            server.reset(plan.root_of(id));
            ExploredNodeState {
                process: Interned::new(ServerWithConfig {
                    server,
                    config: node.config.clone(),
                }),
                up: true,
            }
        };

        // Each client gets its own range of write IDs.
        let writes_per_client = MAX_WRITES / self.scenario.clients.len().max(1) as u32;
        let explored = |index: usize| ExploredClientState {
            client: Interned::new(Client::new(ClientId(index as u32))),
            begun: false,
            is_removed: false,
            program: 0,
            next_write: WriteId(index as u32 * writes_per_client),
            outdated: ValueSet::default(),
            has_met_failover: false,
        };

        let mut state = ModelCheckerState {
            nodes: plan.nodes.iter().enumerate().map(node).collect(),
            clients: (0..self.scenario.clients.len()).map(explored).collect(),
            remaining_faults: FaultBudget {
                losses: bounds.losses,
                crashes: bounds.crashes,
                waits: bounds.waits,
                hold_waits: self.scenario.hold_waits,
            },
            until: Time::NEVER,
            ..ModelCheckerState::default()
        };
        self.apply_transition(&mut state, |transition| transition.start(START_TIME));
        state
    }

    /// Returns the state after a step.
    pub(crate) fn state_after(
        &self,
        last: &ModelCheckerState,
        step: SearchStep,
    ) -> ModelCheckerState {
        let mut state = last.clone();
        state.depth += 1;
        self.apply_transition(&mut state, |transition| transition.take(step));
        state
    }

    /// Runs `act` and also returns the connection events that it caused.
    pub(crate) fn with_recorded_events<T>(
        &self,
        act: impl FnOnce() -> T,
    ) -> (T, Vec<ExploredNetworkEvent>) {
        self.scratch().events = Some(Vec::new());
        let done = act();
        let events = self.scratch().events.take();
        (done, events.unwrap_or_default())
    }

    /// Returns the number of states reached at each depth.
    pub(crate) fn widths(&self) -> MutexGuard<'_, Vec<u64>> {
        self.widths.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn count(&self, state: &ModelCheckerState) {
        let mut widths = self.widths();
        let depth = state.depth as usize;
        if widths.len() <= depth {
            widths.resize(depth + 1, 0);
        }
        widths[depth] += 1;
    }

    pub(crate) fn scratch(&self) -> MutexGuard<'_, TransitionBuffers> {
        self.scratch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn apply_transition(
        &self,
        state: &mut ModelCheckerState,
        act: impl FnOnce(&mut TransitionExecutor<'_>),
    ) {
        act(&mut TransitionExecutor {
            scenario: &self.scenario,
            scratch: &mut self.scratch(),
            state,
            client_inputs: VecDeque::new(),
            sent_this_turn: Vec::new(),
            busy: false,
        });
    }

    /// Adds the steps that start a client. By symmetry, only the first waiting client of a group
    /// may start.
    fn start_steps(&self, state: &ModelCheckerState, steps: &mut Vec<SearchStep>) {
        let begun = state.clients.iter().filter(|client| client.begun);
        if begun.count() == usize::from(self.scenario.bounds.clients) {
            return;
        }

        let clients = &self.scenario.clients;
        for (index, explored) in clients.iter().enumerate() {
            let first = index == 0
                || clients[index - 1].group != explored.group
                || state.clients[index - 1].begun;
            if state.clients[index].begun || !first {
                continue;
            }
            let programs = (explored.specs.len() as u32).pow(self.scenario.bounds.commands.into());
            for start in 0..explored.start.len() as u8 {
                steps.extend((0..programs).map(|program| SearchStep::Begin {
                    client: index as u8,
                    start,
                    program,
                }));
            }
        }
    }
}

impl Model for ScenarioStateSpace {
    /// Boxed, because the search queue moves states around.
    type State = Box<ModelCheckerState>;
    type Action = SearchStep;

    fn init_states(&self) -> Vec<Box<ModelCheckerState>> {
        vec![Box::new(self.initial_state())]
    }

    fn actions(&self, state: &Box<ModelCheckerState>, steps: &mut Vec<SearchStep>) {
        // A state without steps is not expanded, which is how a search that has hit a limit ends.
        self.count(state);
        if self.halt.load(Ordering::Relaxed) {
            return;
        }
        if self.remaining_states.fetch_sub(1, Ordering::Relaxed) == 0 {
            self.halt.store(true, Ordering::Relaxed);
            return;
        }

        // The steps that use none of the fault budget.
        let wires = || (0..).zip(&state.wires);
        for (index, wire) in wires() {
            for direction in [ConnectionDirection::Forward, ConnectionDirection::Backward] {
                if !wire.queues[direction as usize].is_empty() {
                    steps.push(SearchStep::Deliver(index, direction));
                }
            }
        }
        self.start_steps(state, steps);
        if usize::from(state.steps) < self.scenario.steps.len() {
            steps.push(SearchStep::Scripted);
        }
        let is_down = |node: NodeId| !state.nodes[usize::from(node.0)].up;
        let nodes = (0..state.nodes.len() as u16).map(NodeId);
        for node in nodes.clone() {
            if is_down(node) && self.scenario.may_return(node) {
                steps.push(SearchStep::Restart(node));
            }
        }

        let idle = steps.is_empty();
        let unfinished = state.is_unfinished();
        if idle && !unfinished {
            return;
        }

        // Time may pass if nothing else can happen, or if the bounds allow another wait.
        let may_wait = state.remaining_faults.waits > 0 || state.may_wait_for_hold();
        if (idle || may_wait) && state.now < state.until {
            steps.push(SearchStep::Wait);
        }

        if state.remaining_faults.losses > 0 {
            for (index, wire) in wires() {
                // `has` says whether the opener's and the acceptor's ends are still open.
                let is_intact = !wire.cut && wire.has == [true, true];
                if is_intact {
                    steps.push(SearchStep::Break(index));
                }
            }
        }
        if state.remaining_faults.crashes > 0 {
            steps.extend(nodes.filter(|node| !is_down(*node)).map(SearchStep::Crash));
        }
    }

    fn next_state(
        &self,
        last: &Box<ModelCheckerState>,
        step: SearchStep,
    ) -> Option<Box<ModelCheckerState>> {
        Some(Box::new(self.state_after(last, step)))
    }

    fn format_step(&self, last: &Box<ModelCheckerState>, step: SearchStep) -> Option<String> {
        let next = self.state_after(last, step);
        Some(format!(
            "{}\n{next:?}",
            self.scenario.describe_step(last, step, next.now)
        ))
    }

    fn properties(&self) -> Vec<Property<ScenarioStateSpace>> {
        let wanted = |(check, _): &(CheckId, StatePredicate)| self.checks.contains(check);
        let all = CHECKS.into_iter().zip(PREDICATES).filter(wanted);
        all.map(|(check, holds)| Property::always(check.name(), holds))
            .collect()
    }
}

/// The predicate of a property.
type StatePredicate = fn(&ScenarioStateSpace, &Box<ModelCheckerState>) -> bool;

/// One predicate for each of [`CHECKS`], because `stateright` takes function pointers, not
/// closures.
const PREDICATES: [StatePredicate; CHECKS.len()] = [
    |all, state| all.check_holds(state, CHECKS[0]),
    |all, state| all.check_holds(state, CHECKS[1]),
    |all, state| all.check_holds(state, CHECKS[2]),
    |all, state| all.check_holds(state, CHECKS[3]),
    |all, state| all.check_holds(state, CHECKS[4]),
    |all, state| all.check_holds(state, CHECKS[5]),
];

impl ScenarioStateSpace {
    /// Returns `false` only for the first state that violates `check`. That state has the shortest
    /// path, and `stateright` would replace it with any later one.
    fn check_holds(&self, state: &ModelCheckerState, check: CheckId) -> bool {
        if !state.broken.has(check) {
            return true;
        }
        let bit = ViolatedChecks::bit(check);
        self.reported_checks.fetch_or(bit, Ordering::Relaxed) & bit != 0
    }
}
