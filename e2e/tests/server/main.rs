//! `nico server` and the commands around it, as processes, with a real browser.

mod backups;
mod browser;
mod first_cluster;
mod laptop;
mod page;
mod process;
