//! A new application, written as its GitOps repository writes them.
//!
//! A [`Request`] goes through these steps:
//!
//! - [`Survey`]: the repository's apps, which vote ([`majority`]) on the [`layout`] of the files, on the
//!   [`manifests`], the [`source`] with its [`access`], the [`secrets`] and the [`entrance`];
//! - [`fetch()`]: the chart, whose defaults give the [`values`] their form;
//! - [`Plan`]: the [`parts`] of the app, adapted to a [`trial`], as new files ([`draft`], [`document`]) and edits of
//!   kustomizations ([`listing`]);
//! - [`Review`]: the check of the repository with these, and of the release as it is [`built`];
//! - [`Folder`]: all of them on disk, or none.
//!
//! Only [`fetch()`] and [`Folder`] read or write. The caller encrypts.

mod access;
mod built;
mod disk;
mod document;
mod draft;
mod entrance;
mod error;
mod fetch;
mod fields;
mod layout;
mod listing;
mod majority;
mod manifests;
mod parts;
mod paths;
mod plan;
mod request;
mod review;
mod secrets;
mod source;
mod survey;
mod trial;
mod values;

pub use disk::{Folder, JOURNAL};
pub use draft::Change;
pub use error::Error;
pub use fetch::fetch;
pub use parts::Encrypt;
pub use plan::Plan;
pub use request::{AppName, Exposure, Ingress, Request, Secret, SecretKind, chart_address};
pub use review::Review;
pub use survey::Survey;
