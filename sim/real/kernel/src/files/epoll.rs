//! Epoll instances: their interest lists and ready lists.

use rebound_preload::abi::EPOLL_EVENT_BYTES;
use rebound_preload::arch::EPOLL_DATA_OFFSET;

use super::{EmulatedFileKind, FileId, OpenFileTable};

/// A descriptor's entry in the interest list of an epoll instance.
#[derive(Copy, Clone, Debug)]
pub(crate) struct EpollInterest {
    pub(crate) file: FileId,
    pub(crate) events: u32,
    pub(crate) data: u64,
    /// True if the descriptor is on the ready list.
    pub(crate) listed: bool,
}

impl EpollInterest {
    /// Returns its `struct epoll_event`.
    pub(crate) fn to_event(self) -> [u8; EPOLL_EVENT_BYTES] {
        let mut event = [0; EPOLL_EVENT_BYTES];
        event[..4].copy_from_slice(&self.events.to_le_bytes());
        event[EPOLL_DATA_OFFSET..].copy_from_slice(&self.data.to_le_bytes());
        event
    }
}

/// An epoll instance.
#[derive(Debug, Default)]
pub(crate) struct EmulatedEpoll {
    /// By descriptor.
    interests: Vec<Option<EpollInterest>>,
    /// Descriptors that may be ready, in the order in which they changed, as in Linux.
    ready: Vec<u32>,
}

impl OpenFileTable {
    fn epoll(&self, id: FileId) -> Option<&EmulatedEpoll> {
        let EmulatedFileKind::Epoll(epoll) = &self.open(id)?.kind else {
            return None;
        };
        Some(epoll)
    }

    fn epoll_mut(&mut self, id: FileId) -> Option<&mut EmulatedEpoll> {
        let EmulatedFileKind::Epoll(epoll) = &mut self.open_mut(id)?.kind else {
            return None;
        };
        Some(epoll)
    }

    pub(crate) fn notify(&mut self, id: FileId) {
        if self.changed_files.last() != Some(&id) {
            self.changed_files.push(id);
        }
        for index in 0..self.get(id).watchers.len() {
            let (epoll, fd) = self.get(id).watchers[index];
            if let Some(EmulatedEpoll { interests, ready }) = self.epoll_mut(epoll)
                && let Some(interest) = &mut interests[fd as usize]
                && !std::mem::replace(&mut interest.listed, true)
            {
                ready.push(fd);
            }
            if self
                .open(epoll)
                .is_some_and(|nested| !nested.watchers.is_empty())
            {
                self.notify(epoll);
            }
        }
    }

    /// Returns whether `epoll` watches `file` by the descriptor `fd`.
    pub(crate) fn is_watched(&self, epoll: FileId, fd: u32, file: FileId) -> bool {
        (self.open(file)).is_some_and(|file| file.watchers.contains(&(epoll, fd)))
    }

    /// Returns the server's descriptor of an epoll instance that watches `file`.
    pub(crate) fn watcher_fd(&self, file: FileId) -> Option<usize> {
        let (epoll, _) = self.open(file)?.watchers.first()?;
        self.open(*epoll)?.server_fd
    }

    /// Sets or removes what `epoll` watches `fd` for.
    pub(crate) fn watch(&mut self, epoll: FileId, fd: u32, file: FileId, on: Option<(u32, u64)>) {
        let Some(EmulatedEpoll { interests, ready }) = self.epoll_mut(epoll) else {
            return;
        };
        interests.resize(interests.len().max(fd as usize + 1), None);
        // A child can keep a file open after its parent has reused the descriptor for another.
        let replaced = interests[fd as usize].take_if(|old| on.is_some() || old.file == file);
        let listed = replaced.is_some_and(|old| old.listed);
        if let Some((events, data)) = on {
            let interest = EpollInterest {
                file,
                events,
                data,
                listed,
            };
            interests[fd as usize] = Some(interest);
        } else if listed {
            ready.retain(|other| *other != fd);
        }
        let watchers = &mut self.get(file).watchers;
        watchers.retain(|watcher| *watcher != (epoll, fd));
        watchers.extend(on.map(|_| (epoll, fd)));
        self.notify(file);
    }

    /// Returns whether `epoll` has an event to report.
    pub(crate) fn has_events(&self, epoll: FileId) -> bool {
        self.epoll(epoll).is_some_and(|epoll| {
            let mut interests = epoll
                .ready
                .iter()
                .filter_map(|fd| epoll.interests[*fd as usize]);
            interests.any(|interest| self.poll(interest.file, interest.events) != 0)
        })
    }

    /// Records that `epoll` has reported `fd`. An edge-triggered descriptor leaves the ready list, a
    /// one-shot descriptor is disarmed, and any other moves to the end, so that none starves.
    pub(crate) fn mark_reported(&mut self, epoll: FileId, fd: u32) {
        let Some(EmulatedEpoll { interests, ready }) = self.epoll_mut(epoll) else {
            return;
        };
        ready.retain(|other| *other != fd);
        let entry = &mut interests[fd as usize];
        entry.take_if(|interest| interest.events & libc::EPOLLONESHOT as u32 != 0);
        if let Some(interest) = entry {
            interest.listed = interest.events & libc::EPOLLET as u32 == 0;
            ready.extend(interest.listed.then_some(fd));
        }
    }

    /// Like [`mark_reported`](Self::mark_reported), but a level-triggered descriptor keeps its place.
    pub(crate) fn consume_edge(&mut self, epoll: FileId, fd: u32) {
        let interest = self
            .epoll(epoll)
            .and_then(|epoll| epoll.interests[fd as usize]);
        if interest.is_some_and(|interest| {
            interest.events & (libc::EPOLLET | libc::EPOLLONESHOT) as u32 != 0
        }) {
            self.mark_reported(epoll, fd);
        }
    }

    /// Returns whether `outer` is `inner`, or an epoll instance that watches it through any others.
    pub(crate) fn encloses(&self, outer: FileId, inner: FileId) -> bool {
        let mut watchers = self.open(inner).into_iter().flat_map(|file| &file.watchers);
        outer == inner || watchers.any(|(epoll, _)| self.encloses(outer, *epoll))
    }

    /// Lists each ready descriptor of `epoll` with its interest, narrowed to the ready events.
    pub(crate) fn list_events(&mut self, epoll: FileId, events: &mut Vec<(u32, EpollInterest)>) {
        events.clear();
        let Some(instance) = self.epoll(epoll) else {
            return;
        };
        let polled = instance.ready.iter().filter_map(|fd| {
            let interest = instance.interests[*fd as usize]?;
            let events = self.poll(interest.file, interest.events);
            Some((*fd, EpollInterest { events, ..interest }))
        });
        events.extend(polled);
        if let Some(EmulatedEpoll { interests, ready }) = self.epoll_mut(epoll) {
            // Level-triggered: a descriptor stays on the list until a poll finds it idle.
            ready.clear();
            events.retain(|(fd, interest)| {
                if interest.events != 0 {
                    ready.push(*fd);
                } else if let Some(idle) = &mut interests[*fd as usize] {
                    idle.listed = false;
                }
                interest.events != 0
            });
        }
        if self.reports_only_priority {
            events.retain(|(_, interest)| Some(interest.file) == self.priority_socket);
        }
        // The sort is stable, so the other descriptors keep the order of the ready list.
        events.sort_by_key(|(_, interest)| Some(interest.file) != self.priority_socket);
    }
}
