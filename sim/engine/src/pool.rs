//! Many short linked lists in one piece of memory.
//!
//! What is freed last is used first. So a pool stays as small as what its lists hold together, and
//! stays in the processor's cache, however many lists there are.

use std::ops::{Index, IndexMut};

use super::{memory, prefetch};

/// Where a link is in its [`Pool`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId(u32);

impl LinkId {
    /// What follows the last link of a list, and what an empty list begins with.
    pub const END: LinkId = LinkId(u32::MAX);
}

/// A value in a list.
pub struct Link<T> {
    /// The value.
    pub value: T,
    /// The link after it.
    pub next: LinkId,
}

/// The links of any number of lists. Who owns a list keeps its first link's id.
pub struct Pool<T> {
    links: Vec<Link<T>>,
    /// The list of links that are not in use.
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
    /// Adds a link that leads to `next`. Its value is made where it will lie, which saves a copy.
    ///
    /// # Panics
    /// If 2³² links are in use.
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

    /// Whether one more link needs more room.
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

    /// Frees a link, and returns the one after it. Its value can be read until the next
    /// [`insert`](Self::insert).
    #[inline(always)]
    pub fn remove(&mut self, id: LinkId) -> LinkId {
        let free = std::mem::replace(&mut self.free, id);
        std::mem::replace(&mut self[id].next, free)
    }

    /// A link; none for [`LinkId::END`].
    #[inline(always)]
    pub fn get(&self, id: LinkId) -> Option<&Link<T>> {
        self.links.get(id.0 as usize)
    }

    /// [Prefetches](prefetch) a link.
    #[inline(always)]
    pub fn prefetch(&self, id: LinkId) {
        prefetch::element(&self.links, id.0 as usize);
    }

    /// Prefetches the link that is used next.
    #[inline(always)]
    pub fn prefetch_free(&self) {
        self.prefetch(self.free);
    }

    /// The values of the list that begins at `first`, with their links' ids.
    pub fn iter(&self, first: LinkId) -> impl Iterator<Item = (LinkId, &T)> {
        let mut id = first;
        std::iter::from_fn(move || {
            let link = self.get(id)?;
            Some((std::mem::replace(&mut id, link.next), &link.value))
        })
    }

    /// Changes each value of the list that begins at `first`, in order.
    pub fn for_each(&mut self, first: LinkId, mut change: impl FnMut(&mut T)) {
        let mut id = first;
        while let Some(link) = self.links.get_mut(id.0 as usize) {
            change(&mut link.value);
            id = link.next;
        }
    }

    /// Forgets all lists, and keeps the memory.
    pub fn clear(&mut self) {
        self.links.clear();
        self.free = LinkId::END;
    }

    /// Bytes that `links` links take.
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
