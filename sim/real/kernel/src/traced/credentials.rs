//! The user and group IDs of a thread, and its priority. The real process keeps Rebound's own.

use rustix::io::Errno;

use super::TracedKernel;
use crate::calls::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::memory::Address;

/// The argument that leaves an ID as it is.
pub(super) const UNCHANGED: u32 = u32::MAX;

#[derive(Copy, Clone)]
enum IdKind {
    User,
    Group,
}

/// The identity of a thread.
#[derive(Clone, Debug)]
pub(super) struct Credentials {
    /// The real, effective and saved ID of each [`IdKind`].
    ids: [[u32; 3]; 2],
    /// The array of `setgroups`.
    groups: Vec<u8>,
    nice: i32,
}

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    use IdKind::{Group, User};
    system_calls! { kernel: TracedKernel;
        getuid() => returning(kernel.credentials().ids[User as usize][0]),
        geteuid() => returning(kernel.credentials().ids[User as usize][1]),
        getgid() => returning(kernel.credentials().ids[Group as usize][0]),
        getegid() => returning(kernel.credentials().ids[Group as usize][1]),
        getresuid(real, effective, saved) => kernel.write_ids(User, [real, effective, saved]),
        getresgid(real, effective, saved) => kernel.write_ids(Group, [real, effective, saved]),
        setuid(id) => kernel.credentials().set_one(User, id),
        setgid(id) => kernel.credentials().set_one(Group, id),
        setreuid(real, effective) => kernel.credentials().set_two(User, real, effective),
        setregid(real, effective) => kernel.credentials().set_two(Group, real, effective),
        setresuid(real, effective, saved) => kernel.credentials().set(User, [real, effective, saved]),
        setresgid(real, effective, saved) => kernel.credentials().set(Group, [real, effective, saved]),
        getgroups(capacity, to) => kernel.write_groups(capacity, to),
        setgroups(count, list) => kernel.set_groups(count, list),
        // The call returns 20 minus the nice value.
        getpriority() => returning(20 - kernel.credentials().nice),
        setpriority(_which: i32, _who: u32, nice: i32) => {
            kernel.credentials().nice = nice.clamp(-20, 19);
            SUCCESS
        },
        sched_getscheduler() => returning(libc::SCHED_OTHER),
        sched_setscheduler() => SUCCESS,
        sched_get_priority_min() => SUCCESS,
        sched_get_priority_max() => SUCCESS,
    }
}

impl Credentials {
    pub(super) fn new(user_and_group: [u32; 2]) -> Credentials {
        Credentials {
            ids: user_and_group.map(|id| [id; 3]),
            groups: Vec::new(),
            nice: 0,
        }
    }

    /// Returns the effective user and group.
    pub(super) fn effective(&self) -> [u32; 2] {
        self.ids.map(|[_, effective, _]| effective)
    }

    pub(super) fn is_root(&self) -> bool {
        matches!(self.effective(), [0, _])
    }

    fn set(&mut self, kind: IdKind, wanted: [u32; 3]) -> CallResult {
        let is_root = self.is_root();
        let ids = &mut self.ids[kind as usize];
        let wants_foreign_id = wanted
            .iter()
            .any(|id| *id != UNCHANGED && !ids.contains(id));
        if !is_root && wants_foreign_id {
            return Err(Errno::PERM.into());
        }

        for (id, new) in ids.iter_mut().zip(wanted) {
            if new != UNCHANGED {
                *id = new;
            }
        }
        SUCCESS
    }

    fn set_one(&mut self, kind: IdKind, id: u32) -> CallResult {
        let others = if self.is_root() { id } else { UNCHANGED };
        self.set(kind, [others, id, others])
    }

    fn set_two(&mut self, kind: IdKind, real: u32, effective: u32) -> CallResult {
        let [old_real, old_effective, _] = self.ids[kind as usize];
        let saved = match (real, effective) {
            (UNCHANGED, _) if effective == UNCHANGED || effective == old_real => UNCHANGED,
            (_, UNCHANGED) => old_effective,
            _ => effective,
        };
        self.set(kind, [real, effective, saved])
    }
}

impl TracedKernel {
    /// Linux keeps these for each thread. The C library repeats a change in all of them.
    pub(super) fn credentials(&mut self) -> &mut Credentials {
        &mut self.thread().credentials
    }

    fn write_ids(&mut self, kind: IdKind, addresses: [Address; 3]) -> CallResult {
        for (id, to) in self.credentials().ids[kind as usize]
            .into_iter()
            .zip(addresses)
        {
            self.memory().write(to, &id.to_le_bytes())?;
        }
        SUCCESS
    }

    fn write_groups(&mut self, capacity: u32, to: Address) -> CallResult {
        let groups = self.credentials().groups.clone();
        let count = (groups.len() / size_of::<libc::gid_t>()) as u32;
        match capacity {
            0 => {}
            _ if capacity < count => return Err(Errno::INVAL.into()),
            _ => self.memory().write(to, &groups)?,
        }
        returning(count)
    }

    fn set_groups(&mut self, count: u32, list: Address) -> CallResult {
        if !self.credentials().is_root() {
            return Err(Errno::PERM.into());
        }
        let count = u16::try_from(count).map_err(|_| Errno::INVAL)?;
        self.credentials().groups = self
            .memory()
            .read(list, usize::from(count) * size_of::<libc::gid_t>())?;
        SUCCESS
    }
}
