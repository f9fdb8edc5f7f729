//! File locks. None reaches the user's real files, where it would connect runs with each other.

use std::mem::offset_of;
use std::os::fd::RawFd;
use std::sync::{Arc, Weak};

use rustix::io::Errno;

use crate::arch::Sysno;
use crate::calls::{AwaitedKernelEvent, CallResult, Caller, SUCCESS};
use crate::error::CallError;
use crate::memory::Address;
use crate::traced::TracedKernel;
use crate::traced::threads::TracedThreadState;

/// A lock of `flock`, which ends with the last descriptor of its open file description.
pub(super) struct WholeFileLock {
    inode: u64,
    owner: Weak<()>,
    is_exclusive: bool,
}

impl TracedKernel {
    pub(super) fn wake_lock_waiters(&mut self) {
        for thread in self.threads.values_mut() {
            thread.is_woken |=
                thread.state == TracedThreadState::Blocked(AwaitedKernelEvent::Unlock);
        }
    }

    /// Serves `flock`. A lock belongs to an open file description, and ends with it.
    pub(super) fn flock(&mut self, fd: RawFd, operation: i32) -> CallResult {
        let file = self.real_file(fd, Errno::INVAL)?;
        let inode = file.inode;
        let owner = Arc::downgrade(&file.description);
        let kind = operation & !libc::LOCK_NB;
        if !matches!(kind, libc::LOCK_SH | libc::LOCK_EX | libc::LOCK_UN) {
            return Err(Errno::INVAL.into());
        }

        // As on Linux, a conversion first gives up the old lock.
        let ended = self.filesystem.locks.extract_if(.., |lock| {
            lock.owner.strong_count() == 0 || lock.owner.ptr_eq(&owner)
        });
        if ended.count() > 0 {
            self.wake_lock_waiters();
        }

        if kind == libc::LOCK_UN {
            return SUCCESS;
        }

        let is_exclusive = kind == libc::LOCK_EX;
        let locks = &mut self.filesystem.locks;
        let has_conflict = locks
            .iter()
            .any(|lock| lock.inode == inode && (is_exclusive || lock.is_exclusive));
        if !has_conflict {
            locks.push(WholeFileLock {
                inode,
                owner,
                is_exclusive,
            });
            SUCCESS
        } else if operation & libc::LOCK_NB == 0 {
            self.block_restartable(AwaitedKernelEvent::Unlock)
        } else {
            Err(Errno::AGAIN.into())
        }
    }

    /// Serves the locks of `fcntl`, which Linux keeps on a private copy of the file.
    pub(in crate::traced) fn lock_range(
        &mut self,
        fd: RawFd,
        command: i32,
        lock: Address,
    ) -> CallResult {
        self.make_private(fd)?;

        // Linux gets the command that does not wait, and the waiting is emulated.
        let immediate = match command {
            libc::F_SETLKW => libc::F_SETLK,
            libc::F_OFD_SETLKW => libc::F_OFD_SETLK,
            _ => command,
        };
        match self.execute_on_linux(Sysno::fcntl, [fd as u64, immediate as u64, lock]) {
            Err(CallError::Errno(Errno::AGAIN)) if immediate != command => {
                return self.block_restartable(AwaitedKernelEvent::Unlock);
            }
            result => result?,
        };
        self.wake_lock_waiters();

        // Linux names the holder of a conflicting lock by its real process ID.
        if matches!(command, libc::F_GETLK | libc::F_OFD_GETLK)
            && self.memory().read_u32(lock)? as i16 != libc::F_UNLCK as i16
        {
            let field = lock + offset_of!(libc::flock, l_pid) as u64;
            let real_id = self.memory().read_u32(field)? as i32;
            if let Some((pid, _)) = self
                .processes
                .iter()
                .find(|(_, holder)| holder.leader.real_id() == real_id)
            {
                return self.succeed_with(field, &pid.to_le_bytes());
            }
        }
        SUCCESS
    }
}
