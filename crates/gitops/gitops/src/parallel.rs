//! Work on all cores, with results in the order of the input.

use std::num::NonZero;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::thread;

/// The stack size of a main thread, for which the nesting limits are chosen.
const STACK_BYTES: usize = 8 << 20;

/// Below so many files, starting threads takes longer than the work.
const MIN_FILES: usize = 100;

static CORES: LazyLock<usize> =
    LazyLock::new(|| thread::available_parallelism().map_or(1, NonZero::get));

/// The threads that all calls of [`map`] have started and that still work.
static HELPERS: AtomicUsize = AtomicUsize::new(0);

/// The permission to run one more thread.
struct Permit;

impl Permit {
    /// Allows twice the threads that one [`map`] needs: a long item may call it again, and uses all cores once the
    /// other items are done.
    fn take() -> Option<Self> {
        let one_more = |count| (count < 2 * (*CORES - 1)).then_some(count + 1);
        let taken = HELPERS.try_update(Relaxed, Relaxed, one_more);
        taken.ok().map(|_| Self)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        HELPERS.fetch_sub(1, Relaxed);
    }
}

/// Maps the items on all cores.
pub(crate) fn map<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let items = Vec::from_iter(items);
    let threads = items.len().min(*CORES);
    let queue = Mutex::new(items.into_iter().enumerate());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let worker = || {
        let taken = std::iter::from_fn(next);
        Vec::from_iter(taken.map(|(index, item)| (index, work(item))))
    };
    let mut results = thread::scope(|scope| {
        // If the system refuses a thread, the others do its share.
        let permits = (1..threads).map_while(|_| Permit::take());
        let others = Vec::from_iter(permits.filter_map(|permit| {
            let builder = thread::Builder::new().stack_size(STACK_BYTES);
            let helper = move || {
                let _permit = permit;
                worker()
            };
            builder.spawn_scoped(scope, helper).ok()
        }));
        let mut results = worker();
        for other in others {
            results.extend(other.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
        results
    });
    results.sort_unstable_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// True if [`map_for`] uses all cores for so many files.
pub(crate) fn is_used_for(files: usize) -> bool {
    files >= MIN_FILES
}

/// The same as [`map`] for computations on a repository with so many files: a small one needs only this thread.
pub(crate) fn map_for<T: Send, R: Send>(
    files: usize,
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    if !is_used_for(files) {
        return items.into_iter().map(work).collect();
    }
    map(items, work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_the_order_of_the_items() {
        for count in [0, 1, 2, 10_000] {
            let expected = Vec::from_iter((0..count).map(|number| number * 2));
            assert_eq!(map(0..count, |number| number * 2), expected);
        }
    }
}
