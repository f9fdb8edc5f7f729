//! A cache of results that the jobs of a pool share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use crate::pool::lock;

/// Values that are computed on demand, each only once.
#[derive(Debug)]
pub struct Memo<K, V>(Mutex<BTreeMap<K, Arc<OnceLock<V>>>>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Memo(Mutex::default())
    }
}

impl<K: Ord, V: Clone> Memo<K, V> {
    /// Returns the value of `key`. If another thread is computing it, this one waits.
    pub fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        let cell = Arc::clone(lock(&self.0).entry(key).or_default());
        cell.get_or_init(compute).clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;
    use crate::pool::{Pool, ResultOrder};

    #[test]
    fn each_value_is_computed_once_by_any_number_of_threads() {
        let memo = Memo::default();
        let computed = AtomicU32::new(0);
        let compute = || computed.fetch_add(1, Ordering::Relaxed);

        let pool = Pool::new(4, ResultOrder::OfJobs);
        let values = pool.map(0..100, |job| Ok(memo.get(job / 50, compute)));

        assert_eq!(values.unwrap().chunk_by(|one, next| one == next).count(), 2);
        assert_eq!(computed.into_inner(), 2);
    }
}
