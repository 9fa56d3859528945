//! Credentials, sessions, jump hosts and the agent, with servers in this process and OpenSSH's programs.

mod access;
mod agent;
mod bridge;
mod jump;
mod sessions;
