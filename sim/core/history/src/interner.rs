//! An interner for lists, which keeps the states of the linearizability search small.

use std::collections::BTreeMap;
use std::rc::Rc;

/// Numbers distinct lists. The empty list has the number zero.
#[derive(Debug)]
pub(crate) struct ListInterner<T> {
    lists: Vec<Rc<[T]>>,
    ids: BTreeMap<Rc<[T]>, u32>,
    bytes: usize,
}

impl<T: Ord + Clone> ListInterner<T> {
    /// The memory of a list besides its items: two pointers to it, and its reference counts.
    const OVERHEAD: usize = 3 * size_of::<Rc<[T]>>();

    pub(crate) fn new() -> ListInterner<T> {
        let mut interner = ListInterner {
            lists: Vec::new(),
            ids: BTreeMap::new(),
            bytes: 0,
        };
        interner.id(&[]);
        interner
    }

    pub(crate) fn id(&mut self, list: &[T]) -> u32 {
        if let Some(id) = self.ids.get(list) {
            return *id;
        }

        self.bytes += Self::OVERHEAD + size_of_val(list);
        let id = self.lists.len() as u32;
        let list = Rc::from(list);
        self.lists.push(Rc::clone(&list));
        self.ids.insert(list, id);
        id
    }

    pub(crate) fn get(&self, id: u32) -> &[T] {
        &self.lists[id as usize]
    }

    /// Returns the approximate memory of the lists.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}
