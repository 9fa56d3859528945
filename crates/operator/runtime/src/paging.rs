//! Page size of a watch's initial list.

use kube::runtime::watcher::Config;

/// Returns a watch configuration for large objects, such as Machines with their hardware facts. A
/// whole page is parsed before unused fields are dropped, so the page size determines peak memory
/// use at startup and on each relist.
pub fn small_pages() -> Config {
    Config::default().page_size(100)
}
