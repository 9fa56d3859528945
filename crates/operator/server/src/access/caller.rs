//! The client of a request, and the error responses that it gets.

use std::net::IpAddr;

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use nico_apiserver::Status;
use nico_runtime::causes::chain;

use crate::audit;
use crate::kubeconfigs::{Issued, Refusal};
use crate::login::Role;

/// The extension of a request with an accepted client certificate.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) kubeconfig: Issued,
    pub(crate) address: IpAddr,
}

/// An error response, in the format of the Kubernetes API.
pub(crate) struct Failure(Status);

impl Caller {
    pub(crate) fn require_admin(&self) -> Result<(), Failure> {
        if self.kubeconfig.role == Role::Admin {
            return Ok(());
        }
        let name = &self.kubeconfig.name;
        let message =
            format!("the kubeconfig {name:?} has the role view; use one with the role admin");
        audit::refusal("request refused", self.address, &message);
        Err(Failure::new(StatusCode::FORBIDDEN, message))
    }
}

impl Failure {
    pub(crate) fn new(code: StatusCode, message: impl Into<String>) -> Self {
        let mut status = Status::failure(message);
        status.code = code;
        status.reason = match code {
            StatusCode::UNAUTHORIZED => "Unauthorized",
            StatusCode::FORBIDDEN => "Forbidden",
            _ => "",
        };
        Self(status)
    }

    pub(crate) fn internal(error: impl std::error::Error + 'static) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, chain(&error))
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, refusal.to_string())
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.0.code, Json(self.0.to_value())).into_response()
    }
}
