//! An arena for many short linked lists.
//!
//! The free list is last-in, first-out. So the arena grows only to the peak total length of its
//! lists, and stays in the CPU cache however many lists there are.

use std::ops::{Index, IndexMut};

use crate::{memory, prefetch};

/// The index of a node in its [`ListArena`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListIndex(u32);

impl ListIndex {
    /// The end of a list, and the head of an empty one.
    pub const END: ListIndex = ListIndex(u32::MAX);
}

/// A node of a linked list.
pub struct ListNode<T> {
    /// The value.
    pub value: T,
    /// The next node, or [`ListIndex::END`].
    pub next: ListIndex,
}

/// The nodes of any number of singly linked lists. The owner of a list keeps its head's index.
pub struct ListArena<T> {
    links: Vec<ListNode<T>>,
    /// The head of the free list.
    free: ListIndex,
}

impl<T> Default for ListArena<T> {
    fn default() -> Self {
        ListArena {
            links: Vec::new(),
            free: ListIndex::END,
        }
    }
}

impl<T> ListArena<T> {
    /// Adds a node in front of `next`. The value is built in place, which saves a copy.
    ///
    /// # Panics
    /// If 2³² nodes are in use.
    #[inline(always)]
    pub fn insert(&mut self, next: ListIndex, value: impl FnOnce() -> T) -> ListIndex {
        let id = self.free;
        let Some(link) = self.links.get_mut(id.0 as usize) else {
            return self.grow(next, value());
        };
        self.free = std::mem::replace(&mut link.next, next);
        link.value = value();
        id
    }

    /// Returns whether the next insertion must grow the arena.
    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        self.get(self.free).is_none()
    }

    #[cold]
    fn grow(&mut self, next: ListIndex, value: T) -> ListIndex {
        let id = ListIndex(self.links.len() as u32);
        assert_ne!(id, ListIndex::END, "fewer than 2^32 links");
        self.links.push(ListNode { value, next });
        id
    }

    /// Frees a node and returns its successor. Its value stays readable until the next
    /// [`insert`](Self::insert), which overwrites it.
    #[inline]
    pub fn remove(&mut self, id: ListIndex) -> ListIndex {
        let free = std::mem::replace(&mut self.free, id);
        std::mem::replace(&mut self[id].next, free)
    }

    /// Returns a node, or `None` for [`ListIndex::END`].
    #[inline]
    pub fn get(&self, id: ListIndex) -> Option<&ListNode<T>> {
        self.links.get(id.0 as usize)
    }

    /// Returns the value under a cursor, advances the cursor and prefetches its next node.
    #[inline]
    pub(crate) fn advance(&self, cursor: &mut ListIndex) -> Option<&T> {
        let link = self.get(*cursor)?;
        *cursor = link.next;
        prefetch::element(&self.links, link.next.0 as usize);
        Some(&link.value)
    }

    /// Prefetches the node that the next insertion will use.
    #[inline]
    pub fn prefetch_free(&self) {
        prefetch::element(&self.links, self.free.0 as usize);
    }

    /// Iterates over the indices and values of the list that begins at `first`.
    pub fn iter(&self, first: ListIndex) -> impl Iterator<Item = (ListIndex, &T)> {
        let mut id = first;
        std::iter::from_fn(move || {
            let link = self.get(id)?;
            Some((std::mem::replace(&mut id, link.next), &link.value))
        })
    }

    /// Calls `change` on each value of the list that begins at `first`, in order.
    pub fn for_each(&mut self, first: ListIndex, mut change: impl FnMut(&mut T)) {
        let mut id = first;
        while let Some(link) = self.links.get_mut(id.0 as usize) {
            change(&mut link.value);
            id = link.next;
        }
    }

    /// Removes all lists and keeps the allocation.
    pub fn clear(&mut self) {
        self.links.clear();
        self.free = ListIndex::END;
    }

    /// Returns the bytes that this many nodes take.
    pub fn memory(links: usize) -> u64 {
        memory::of_list::<ListNode<T>>(links)
    }
}

impl<T> Index<ListIndex> for ListArena<T> {
    type Output = ListNode<T>;

    #[inline]
    fn index(&self, id: ListIndex) -> &ListNode<T> {
        &self.links[id.0 as usize]
    }
}

impl<T> IndexMut<ListIndex> for ListArena<T> {
    #[inline]
    fn index_mut(&mut self, id: ListIndex) -> &mut ListNode<T> {
        &mut self.links[id.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn lists_are_independent_and_nodes_are_reused(
            steps in prop::collection::vec((0_usize..4, any::<Option<u16>>()), 0..200)
        ) {
            let mut arena = ListArena::default();
            let mut firsts = [ListIndex::END; 4];
            let mut stacks: [Vec<u16>; 4] = Default::default();
            let mut most = 0;
            for (list, value) in steps {
                if let Some(value) = value {
                    firsts[list] = arena.insert(firsts[list], || value);
                    stacks[list].push(value);
                } else if let Some(value) = stacks[list].pop() {
                    let removed = firsts[list];
                    firsts[list] = arena.remove(removed);
                    prop_assert_eq!(arena[removed].value, value);
                }
                most = most.max(stacks.iter().map(Vec::len).sum());
                for (first, stack) in firsts.iter().zip(&stacks) {
                    prop_assert!(arena.iter(*first).map(|(_, value)| value).eq(stack.iter().rev()));
                }
            }
            prop_assert_eq!(arena.links.len(), most);
        }
    }
}
