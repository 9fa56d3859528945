//! Page size of the lists with which watches begin.

use kube::runtime::watcher::Config;

/// A watch on large objects, such as Machines with their facts. A page is parsed whole before anything is dropped
/// from its objects, so its size decides the peak of memory at each start and relist.
pub fn small_pages() -> Config {
    Config::default().page_size(100)
}
