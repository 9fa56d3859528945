//! Error pages.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use nico_clusters::report::text::sentence;
use nico_enrolment::Error;
use nico_runtime::causes::chain;

use super::components::Text;
use super::layout::View;

/// The reason why a request failed.
pub(super) enum RequestError {
    NotLoggedIn,
    Forbidden(&'static str),
    NotFound,
    Failed(Error),
}

impl From<Error> for RequestError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl From<kube::Error> for RequestError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 404 => Self::NotFound,
            other => Self::Failed(other.into()),
        }
    }
}

/// Returns the message of an error with its causes. One that has sentences of its own is left as it is.
pub(super) fn explain(error: &Error) -> String {
    match chain(error) {
        message if message.contains(". ") => message,
        phrase => sentence(&phrase),
    }
}

impl RequestError {
    /// Returns the status code, a title and the explanation.
    pub(super) fn describe(&self) -> (StatusCode, &'static str, Html) {
        match self {
            Self::NotLoggedIn => (
                StatusCode::UNAUTHORIZED,
                "Not logged in",
                html! {
                    p { "Log in with a link from this command. Each link works once and expires after 15 minutes." }
                    pre { "nico server login" }
                },
            ),
            Self::Forbidden(why) => (StatusCode::FORBIDDEN, "Forbidden", html! { p { (why) } }),
            Self::NotFound => (
                StatusCode::NOT_FOUND,
                "Not found",
                html! { p { "The object may have been deleted or renamed." } },
            ),
            Self::Failed(Error::OwnedByGit {
                object,
                manager,
                yaml,
            }) => (
                StatusCode::CONFLICT,
                "Commit this to Git",
                html! {
                    p { "Nothing was changed: " (Text(object)) " is managed from a file by " code { (Text(manager)) } "." }
                    pre { (Text(yaml)) }
                },
            ),
            Self::Failed(error) => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "Action failed",
                html! { p.message { (Text(&explain(error))) } },
            ),
        }
    }

    pub(super) fn view(&self) -> (StatusCode, View) {
        let (status, title, body) = self.describe();
        let back = html! { @if !matches!(self, Self::NotLoggedIn) { p { a.button href="/ui/" { "Back to the overview" } } } };
        (
            status,
            View::new(title, html! { div.prose { (body) (back) } }),
        )
    }
}

impl IntoResponse for RequestError {
    fn into_response(self) -> Response {
        let (status, view) = self.view();
        (status, view.document(None)).into_response()
    }
}
