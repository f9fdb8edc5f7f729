//! Interning of a Jepsen history's EDN values, which keeps the linearizability search small.

use std::collections::BTreeMap;
use std::rc::Rc;

use clojure_reader::edn::Edn;

/// The ID of an interned value.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ValueId(u32);

impl ValueId {
    /// `nil`: no value.
    pub(crate) const NIL: ValueId = ValueId(0);

    /// Any value that no remaining operation observes.
    pub(crate) const UNSEEN: ValueId = ValueId(1);

    pub(crate) const fn number(self) -> u32 {
        self.0
    }

    pub(crate) const fn from_number(number: u32) -> ValueId {
        ValueId(number)
    }
}

/// The interner for a history's values.
#[derive(Clone, Debug)]
pub(crate) struct EdnValueInterner {
    list: Vec<Rc<Edn<'static>>>,
    ids: BTreeMap<Rc<Edn<'static>>, ValueId>,
    /// The total length of the string values.
    bytes: usize,
}

impl EdnValueInterner {
    pub(crate) fn new() -> EdnValueInterner {
        let mut values = EdnValueInterner {
            list: Vec::new(),
            ids: BTreeMap::new(),
            bytes: 0,
        };
        values.id(Edn::Nil);
        // Reserves `UNSEEN`: an empty symbol cannot occur in a history.
        values.id(Edn::symbol(""));
        values
    }

    /// Interns a value.
    pub(crate) fn id(&mut self, value: Edn<'static>) -> ValueId {
        if let Some(id) = self.ids.get(&value) {
            return *id;
        }
        if let Edn::Str(text) = &value {
            self.bytes += text.len();
        }
        let id = ValueId(self.list.len() as u32);
        let value = Rc::new(value);
        self.list.push(Rc::clone(&value));
        self.ids.insert(value, id);
        id
    }

    pub(crate) fn get(&self, id: ValueId) -> &Edn<'static> {
        &self.list[id.0 as usize]
    }

    pub(crate) fn len(&self) -> usize {
        self.list.len()
    }

    /// Removes all but the first `len` values.
    pub(crate) fn truncate(&mut self, len: usize) {
        for value in self.list.drain(len..) {
            self.ids.remove(&value);
            if let Edn::Str(text) = &*value {
                self.bytes -= text.len();
            }
        }
    }

    /// Returns the total length of the string values.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}
