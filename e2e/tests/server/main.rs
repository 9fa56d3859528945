//! `nico server` and the commands around it, as processes, with a real browser.

mod backups;
mod browser;
mod command_line;
mod first_cluster;
mod laptop;
mod manual;
mod process;
mod web_ui;
