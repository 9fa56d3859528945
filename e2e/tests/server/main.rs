//! `nico server` and the commands around it, as processes, with a real browser.

mod apply;
mod backups;
mod browser;
mod command_line;
mod enrolment;
mod first_cluster;
mod laptop;
mod manual;
mod process;
mod web_ui;
