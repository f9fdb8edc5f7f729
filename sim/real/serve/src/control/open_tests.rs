//! The tests that have sent `TEST` and no `RESET`. A runner with parallel tests has several, each on
//! its own connection, but they share one deployment.

use std::collections::BTreeMap;

use rebound_engine::Time;

use super::protocol::{ControlCommand, ControlError};
use super::{ControlResult, ControlSocket, FailoverController};

#[derive(Default)]
pub(super) struct OpenTests {
    names: BTreeMap<ControlSocket, String>,
    /// The connection that has named the current test.
    current: Option<ControlSocket>,
}

impl OpenTests {
    pub(super) fn end_current(&mut self) {
        if let Some(socket) = self.current {
            self.forget(socket);
        }
    }

    pub(super) fn forget(&mut self, socket: ControlSocket) {
        self.names.remove(&socket);
        if self.current == Some(socket) {
            self.current = None;
        }
    }

    /// Returns the name of a connection's test, if a later `TEST` has taken its place.
    fn displaced(&self, socket: ControlSocket) -> Option<String> {
        if self.current == Some(socket) {
            return None;
        }
        self.names.get(&socket).cloned()
    }
}

impl FailoverController {
    pub(super) fn has_asked_for_failover(&self) -> bool {
        self.armed.is_some() || !self.test.failovers.is_empty()
    }

    /// Carries out `TEST`.
    pub(super) fn begin_test(&mut self, socket: ControlSocket, name: String, now: Time) {
        // Without a RESET, a failover can still lose the earlier writes, so they stay in this test.
        if self.test.failure.is_some() {
            self.test.ended_at = Some(now);
            self.close_test();
        }
        self.test.name = Some(name.clone());
        self.test.teardown_at = None;

        self.open_tests.names.insert(socket, name);
        self.open_tests.current = Some(socket);
    }

    /// Makes the test of a connection the current one, before a command that changes the deployment.
    ///
    /// # Errors
    /// If another test has failovers, which the command would repair or be blamed for.
    pub(super) fn resume_test_of(
        &mut self,
        socket: ControlSocket,
        command: &ControlCommand,
        now: Time,
    ) -> ControlResult {
        let changes_deployment = matches!(
            command,
            ControlCommand::Failover(..) | ControlCommand::Arm(..) | ControlCommand::Reset
        );
        let Some(name) = self.open_tests.displaced(socket) else {
            return Ok(());
        };
        if !changes_deployment {
            return Ok(());
        }

        if self.has_asked_for_failover() {
            let other = self.test.name.clone().unwrap_or_default();
            return Err(ControlError::Overlap { name, other });
        }
        self.begin_test(socket, name, now);
        Ok(())
    }
}
