//! Error pages.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::html;
use nico_clusters::report::text::sentence;
use nico_enrolment::Error;
use nico_runtime::causes::chain;

use super::parts::{Text, View};

/// Why a request is not answered as asked.
pub(super) enum Problem {
    NotLoggedIn,
    Forbidden(&'static str),
    NotFound,
    NotDone(Error),
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        Self::NotDone(error)
    }
}

impl From<kube::Error> for Problem {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 404 => Self::NotFound,
            other => Self::NotDone(other.into()),
        }
    }
}

impl Problem {
    pub(super) fn view(&self) -> (StatusCode, View) {
        let (status, title, body) = match self {
            Self::NotLoggedIn => (
                StatusCode::UNAUTHORIZED,
                "Not logged in",
                html! {
                    p { "A login link is good once, for 15 minutes. This prints a new one:" }
                    pre { "nico server login" }
                },
            ),
            Self::Forbidden(why) => (StatusCode::FORBIDDEN, "Not allowed", html! { p { (why) } }),
            Self::NotFound => (
                StatusCode::NOT_FOUND,
                "Not found",
                html! { p { "It may have been deleted or renamed." } },
            ),
            Self::NotDone(Error::OwnedByGit {
                object,
                manager,
                yaml,
            }) => (
                StatusCode::CONFLICT,
                "Commit this to Git",
                html! {
                    p { "Nothing was changed: " (Text(object)) " is applied from a file, by " code { (Text(manager)) } "." }
                    pre { (Text(yaml)) }
                },
            ),
            Self::NotDone(error) => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "Not done",
                html! { p.message { (Text(&sentence(&chain(error)))) } },
            ),
        };
        (
            status,
            View::new(title, html! { (body) p { a href="/ui/" { "Home" } } }),
        )
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let (status, view) = self.view();
        (status, view.document(None)).into_response()
    }
}
