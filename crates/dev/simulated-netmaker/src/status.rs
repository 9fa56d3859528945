//! Status of the server, which needs no login.

use serde_json::json;

use super::answer::{Answer, Result};
use super::route::Call;
use super::state::State;

/// What the server answers as.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Version {
    /// 1.1.0: the tags of an egress rule are a list.
    V1_1,
    /// 1.5.1.
    #[default]
    V1_5,
}

impl Version {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::V1_1 => "v1.1.0",
            Self::V1_5 => "v1.5.1",
        }
    }
}

pub(super) fn health(_: &mut State, _: &Call) -> Result<Answer> {
    Ok(Answer::text("Server is up and running!!"))
}

pub(super) fn status(state: &mut State, _: &Call) -> Result<Answer> {
    Ok(Answer::bare(&json!({
        "db_connected": true,
        "broker_connected": false,
        "is_broker_conn_open": false,
        "license_error": "",
        "is_pro": false,
        "trial_end_date": "0001-01-01T00:00:00Z",
        "is_on_trial_license": false,
        "deployment_mode": "",
        "version": state.version.name(),
    })))
}
