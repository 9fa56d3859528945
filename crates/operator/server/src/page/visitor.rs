//! The session of a request, and the protection of forms against other sites.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::COOKIE;
use axum::http::request::Parts;
use maud::{Markup, html};

use super::problem::Problem;
use super::state::Page;
use crate::backup::sha256;
use crate::login::Role;

/// With this prefix, browsers take the cookie only from this very host, over TLS.
const NAME: &str = "__Host-nico";

/// Somebody who is logged in.
pub(super) struct Visitor {
    pub(super) token: String,
    role: Role,
}

/// The value of `Set-Cookie`.
pub(super) fn cookie(token: &str, seconds: i64) -> String {
    format!("{NAME}={token}; Max-Age={seconds}; Path=/; Secure; HttpOnly; SameSite=Strict")
}

impl FromRequestParts<Arc<Page>> for Visitor {
    type Rejection = Problem;

    async fn from_request_parts(request: &mut Parts, page: &Arc<Page>) -> Result<Self, Problem> {
        let headers = request
            .headers
            .get_all(COOKIE)
            .iter()
            .filter_map(|it| it.to_str().ok());
        let token = headers
            .flat_map(|it| it.split(';'))
            .find_map(|it| it.trim().strip_prefix(NAME)?.strip_prefix('='));
        let token = token.ok_or(Problem::NotLoggedIn)?.to_owned();
        let role = page
            .logins
            .session(&token)
            .await?
            .ok_or(Problem::NotLoggedIn)?;
        Ok(Self { token, role })
    }
}

impl Visitor {
    /// A form that is posted to `path`; nothing for who may only read.
    pub(super) fn form(&self, path: &str, fields: &Markup) -> Markup {
        html! { @if self.role == Role::Admin { (self.any_form(path, fields)) } }
    }

    /// The form that ends the session.
    pub(super) fn logout(&self) -> Markup {
        self.any_form("/ui/logout", &html! { button { "Log out" } })
    }

    /// Refuses a form that is not from this page.
    pub(super) fn check_origin(&self, csrf: &str) -> Result<(), Problem> {
        // Digests, so that the time of the comparison tells nothing.
        let is_ours = sha256(csrf.as_bytes()) == sha256(self.csrf().as_bytes());
        is_ours.then_some(()).ok_or(Problem::Forbidden(
            "This form is not of your session. Load its page again.",
        ))
    }

    /// Refuses also who may only read.
    pub(super) fn check_change(&self, csrf: &str) -> Result<(), Problem> {
        self.check_origin(csrf)?;
        (self.role == Role::Admin)
            .then_some(())
            .ok_or(Problem::Forbidden("Your login only reads."))
    }

    fn any_form(&self, path: &str, fields: &Markup) -> Markup {
        html! { form method="post" action=(path) { input type="hidden" name="csrf" value=(self.csrf()); (fields) } }
    }

    /// In a field and not in a header, which a form without script could not send.
    fn csrf(&self) -> String {
        sha256(format!("csrf {}", self.token).as_bytes())
    }
}
