//! An arena for many short linked lists.
//!
//! The free list is last-in, first-out. So the arena grows only to the peak total length of its
//! lists, and stays in the CPU cache however many lists there are.

use std::ops::{Index, IndexMut};

use super::{memory, prefetch};

/// The index of a node in its [`ListArena`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId(u32);

impl LinkId {
    /// The end of a list, and the head of an empty one.
    pub const END: LinkId = LinkId(u32::MAX);
}

/// A node of a linked list.
pub struct Link<T> {
    /// The value.
    pub value: T,
    /// The next node, or [`ListIndex::END`].
    pub next: LinkId,
}

/// The nodes of any number of singly linked lists. The owner of a list keeps its head's index.
pub struct Pool<T> {
    links: Vec<Link<T>>,
    /// The head of the free list.
    free: LinkId,
}

impl<T> Default for Pool<T> {
    fn default() -> Self {
        Pool {
            links: Vec::new(),
            free: LinkId::END,
        }
    }
}

impl<T> Pool<T> {
    /// Adds a node in front of `next`. The value is built in place, which saves a copy.
    ///
    /// # Panics
    /// If 2³² nodes are in use.
    #[inline(always)]
    pub fn insert(&mut self, next: LinkId, value: impl FnOnce() -> T) -> LinkId {
        let id = self.free;
        let Some(link) = self.links.get_mut(id.0 as usize) else {
            return self.grow(next, value());
        };
        self.free = std::mem::replace(&mut link.next, next);
        link.value = value();
        id
    }

    /// Returns whether the next insertion must grow the arena.
    #[inline(always)]
    pub(crate) fn is_full(&self) -> bool {
        self.get(self.free).is_none()
    }

    #[cold]
    fn grow(&mut self, next: LinkId, value: T) -> LinkId {
        let id = LinkId(self.links.len() as u32);
        assert_ne!(id, LinkId::END, "fewer than 2^32 links");
        self.links.push(Link { value, next });
        id
    }

    /// Frees a node and returns its successor. Its value stays readable until the next
    /// [`insert`](Self::insert), which overwrites it.
    #[inline(always)]
    pub fn remove(&mut self, id: LinkId) -> LinkId {
        let free = std::mem::replace(&mut self.free, id);
        std::mem::replace(&mut self[id].next, free)
    }

    /// Returns a node, or `None` for [`ListIndex::END`].
    #[inline(always)]
    pub fn get(&self, id: LinkId) -> Option<&Link<T>> {
        self.links.get(id.0 as usize)
    }

    /// Prefetches a node.
    #[inline(always)]
    pub fn prefetch(&self, id: LinkId) {
        prefetch::element(&self.links, id.0 as usize);
    }

    /// Prefetches the node that the next insertion will use.
    #[inline(always)]
    pub fn prefetch_free(&self) {
        self.prefetch(self.free);
    }

    /// Iterates over the indices and values of the list that begins at `first`.
    pub fn iter(&self, first: LinkId) -> impl Iterator<Item = (LinkId, &T)> {
        let mut id = first;
        std::iter::from_fn(move || {
            let link = self.get(id)?;
            Some((std::mem::replace(&mut id, link.next), &link.value))
        })
    }

    /// Calls `change` on each value of the list that begins at `first`, in order.
    pub fn for_each(&mut self, first: LinkId, mut change: impl FnMut(&mut T)) {
        let mut id = first;
        while let Some(link) = self.links.get_mut(id.0 as usize) {
            change(&mut link.value);
            id = link.next;
        }
    }

    /// Removes all lists and keeps the allocation.
    pub fn clear(&mut self) {
        self.links.clear();
        self.free = LinkId::END;
    }

    /// Returns the bytes that this many nodes take.
    pub fn memory(links: usize) -> u64 {
        memory::of_list::<Link<T>>(links)
    }
}

impl<T> Index<LinkId> for Pool<T> {
    type Output = Link<T>;

    #[inline(always)]
    fn index(&self, id: LinkId) -> &Link<T> {
        &self.links[id.0 as usize]
    }
}

impl<T> IndexMut<LinkId> for Pool<T> {
    #[inline(always)]
    fn index_mut(&mut self, id: LinkId) -> &mut Link<T> {
        &mut self.links[id.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn lists_keep_apart_in_no_more_links_than_they_held_at_once(
            steps in prop::collection::vec((0_usize..4, any::<Option<u16>>()), 0..200)
        ) {
            let mut pool = Pool::default();
            let mut firsts = [LinkId::END; 4];
            let mut stacks: [Vec<u16>; 4] = Default::default();
            let mut most = 0;
            for (list, value) in steps {
                if let Some(value) = value {
                    firsts[list] = pool.insert(firsts[list], || value);
                    stacks[list].push(value);
                } else if let Some(value) = stacks[list].pop() {
                    let removed = firsts[list];
                    firsts[list] = pool.remove(removed);
                    prop_assert_eq!(pool[removed].value, value);
                }
                most = most.max(stacks.iter().map(Vec::len).sum());
                for (first, stack) in firsts.iter().zip(&stacks) {
                    prop_assert!(pool.iter(*first).map(|(_, value)| value).eq(stack.iter().rev()));
                }
            }
            prop_assert_eq!(pool.links.len(), most);
        }
    }
}
