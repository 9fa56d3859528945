//! The settings of a client.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{env, fmt};

/// Settings of a [`Client`](crate::Client).
#[derive(Clone)]
pub struct Options {
    /// The time for one request, from connecting to the last byte. By default a minute.
    pub timeout: Duration,
    /// The variables that name proxies, certificates and the files with credentials, and that
    /// credential helpers get. By default those of the process.
    pub environment: BTreeMap<String, String>,
}

impl Options {
    /// A variable that is not empty.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        let value = self.environment.get(name);
        value.filter(|value| !value.is_empty()).cloned()
    }
}

impl Default for Options {
    fn default() -> Self {
        let readable = env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Self {
            timeout: Duration::from_secs(60),
            environment: readable.collect(),
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Options");
        fields.field("timeout", &self.timeout);
        fields.finish_non_exhaustive()
    }
}
