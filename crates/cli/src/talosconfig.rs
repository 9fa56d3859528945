//! The options that choose a talosconfig and its context.

use std::path::PathBuf;

use clap::Args;
use nico_talos_api::{Context, TalosconfigError};

#[derive(Args, Clone, Default)]
pub(crate) struct Talosconfig {
    /// Path to the talosconfig. Defaults to `TALOSCONFIG`, then `~/.talos/config`, then the Talos ServiceAccount.
    #[arg(long, value_name = "FILE")]
    pub(crate) talosconfig: Option<PathBuf>,
    /// Talosconfig context to use. Defaults to the current context.
    #[arg(long, value_name = "NAME")]
    pub(crate) talos_context: Option<String>,
}

impl Talosconfig {
    /// Whether an option was given, so that the context is meant and not only found.
    pub(crate) fn is_named(&self) -> bool {
        self.talosconfig.is_some() || self.talos_context.is_some()
    }

    /// The context that talosctl would use with these options.
    pub(crate) fn load(&self) -> Result<Context, TalosconfigError> {
        Context::load(self.talosconfig.as_deref(), self.talos_context.as_deref())
    }
}
