//! Availability zones and machines: named sets of hosts that faults can target together.

use rebound_server::sentinel::InstanceId;

/// The prefix of a zone's name in faults and paths, as in `zone/a`.
pub(super) const INSIDE: &str = "zone/";
/// The prefix that selects all hosts except those of a zone, as in `outside/a`.
pub(super) const OUTSIDE: &str = "outside/";
/// The prefix of a machine's name, as in `machine/a` and `outside/machine/a`.
pub(super) const MACHINE: &str = "machine/";

/// The index of a zone, in order of first mention. The machines follow the zones.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ZoneId(pub(super) u16);

/// The zones of a scenario and their members.
#[derive(Clone, Debug, Default)]
pub struct ZoneLayout {
    pub(super) names: Vec<String>,
    /// By node.
    pub(super) nodes: Vec<Option<ZoneId>>,
    /// By Sentinel.
    pub(super) sentinels: Vec<Option<ZoneId>>,
    /// By client group.
    pub(super) groups: Vec<Option<ZoneId>>,
    /// The name of each machine, with its prefix, and its processes.
    pub(super) machines: Vec<(String, Vec<InstanceId>)>,
}

impl ZoneLayout {
    /// Returns all zones.
    pub fn iter(&self) -> impl Iterator<Item = ZoneId> + use<> {
        (0..self.names.len() as u16).map(ZoneId)
    }

    /// Returns a zone's name, such as `a`. A machine's name keeps its prefix.
    pub fn name(&self, zone: ZoneId) -> &str {
        self.machine(zone)
            .map_or_else(|| &self.names[usize::from(zone.0)], |(name, _)| name)
    }

    /// Returns the name by which faults target a zone, such as `zone/a`.
    pub fn target(&self, zone: ZoneId) -> String {
        let prefix = if self.is_machine(zone) { "" } else { INSIDE };
        format!("{prefix}{}", self.name(zone))
    }

    /// Returns the zone of the client group at this index, if it has one.
    pub(crate) fn of_group(&self, group: usize) -> Option<ZoneId> {
        *self.groups.get(group)?
    }

    /// Returns the processes on the machine of `process`, nodes first. The list is empty if the
    /// scenario gives it no machine.
    pub fn on_machine_of(&self, process: InstanceId) -> &[InstanceId] {
        let mut all = self.machines.iter().map(|(_, members)| &members[..]);
        all.find(|members| members.contains(&process))
            .unwrap_or_default()
    }

    /// Returns whether the ID stands for a machine.
    pub fn is_machine(&self, zone: ZoneId) -> bool {
        self.machine(zone).is_some()
    }

    fn machine(&self, zone: ZoneId) -> Option<&(String, Vec<InstanceId>)> {
        self.machines
            .get(usize::from(zone.0).checked_sub(self.names.len())?)
    }

    pub(super) fn machine_ids(&self) -> impl Iterator<Item = ZoneId> + use<> {
        (self.names.len() as u16..)
            .take(self.machines.len())
            .map(ZoneId)
    }

    pub(super) fn of_process(&self, process: InstanceId) -> Option<ZoneId> {
        match process {
            InstanceId::Node(node) => *self.nodes.get(usize::from(node.0))?,
            InstanceId::Sentinel(sentinel) => *self.sentinels.get(usize::from(sentinel.0))?,
        }
    }

    /// Returns whether a process is in a zone or on a machine.
    pub(super) fn contains(&self, zone: ZoneId, process: InstanceId) -> bool {
        match self.machine(zone) {
            Some((_, members)) => members.contains(&process),
            None => self.of_process(process) == Some(zone),
        }
    }

    pub(super) fn find(&self, name: &str) -> Option<ZoneId> {
        self.iter().find(|zone| self.name(*zone) == name)
    }
}
