//! No mistake and no lost server costs the data of a cluster that `nico init` has created.

mod home;
mod lost_server;
mod mistakes;
mod web_ui;
