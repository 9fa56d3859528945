//! Authenticates requests by their session cookie, and protects forms against cross-site request
//! forgery (CSRF).

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::COOKIE;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Request};
use kube::Client;
use maud::{Html, html};

use super::error::RequestError;
use super::state::WebUi;
use crate::audit::ON_BEHALF_OF;
use crate::backup::sha256;
use crate::login::{Kind, Role};

/// The cookie's name. The `__Host-` prefix makes browsers accept it only from this exact host, over
/// TLS.
const COOKIE_NAME: &str = "__Host-nico";

/// The session of a logged-in user.
#[derive(Clone)]
pub(super) struct Session {
    pub(super) token: String,
    role: Role,
    user: String,
}

/// Returns the value of the `Set-Cookie` header.
pub(super) fn cookie(token: &str, seconds: i64) -> String {
    format!("{COOKIE_NAME}={token}; Max-Age={seconds}; Path=/; Secure; HttpOnly; SameSite=Strict")
}

impl FromRequestParts<Arc<WebUi>> for Session {
    type Rejection = RequestError;

    async fn from_request_parts(
        request: &mut Parts,
        ui: &Arc<WebUi>,
    ) -> Result<Self, RequestError> {
        let headers = request
            .headers
            .get_all(COOKIE)
            .iter()
            .filter_map(|it| it.to_str().ok());
        let token = headers
            .flat_map(|it| it.split(';'))
            .find_map(|it| it.trim().strip_prefix(COOKIE_NAME)?.strip_prefix('='));
        let token = token.ok_or(RequestError::NotLoggedIn)?.to_owned();
        let login = ui
            .sessions
            .find(Kind::Session, &token)
            .await?
            .ok_or(RequestError::NotLoggedIn)?;
        Ok(Self {
            role: login.role,
            user: login.user(&token),
            token,
        })
    }
}

impl Session {
    #[cfg(test)]
    pub(super) fn with_role(role: Role) -> Self {
        Self {
            token: "token".to_owned(),
            role,
            user: "web session".to_owned(),
        }
    }

    pub(super) fn is_admin(&self) -> bool {
        self.role == Role::Admin
    }

    /// Rejects read-only users.
    pub(super) fn require_admin(&self) -> Result<(), RequestError> {
        self.is_admin()
            .then_some(())
            .ok_or(RequestError::Forbidden("Your session is read-only."))
    }

    /// Names the session in logs and Events, such as `web session 3fa9c2d1 of alice`.
    pub(super) fn user(&self) -> &str {
        &self.user
    }

    /// Returns a client whose changes are logged under this session's name.
    pub(super) fn client(&self, ui: &WebUi) -> Client {
        let user = HeaderValue::from_bytes(self.user.as_bytes())
            .unwrap_or(HeaderValue::from_static("web session"));
        let client = ui.client.clone();
        let service = tower::service_fn(move |mut request: Request<kube::client::Body>| {
            request.headers_mut().insert(ON_BEHALF_OF, user.clone());
            let client = client.clone();
            async move { client.send(request).await }
        });
        Client::new(service, ui.client.default_namespace())
    }

    /// Renders a form that posts to `path`, or nothing for a read-only user.
    pub(super) fn form(&self, path: &str, fields: &Html) -> Html {
        html! { @if self.is_admin() { (self.csrf_form(path, fields)) } }
    }

    /// Renders the logout form.
    pub(super) fn logout(&self) -> Html {
        self.csrf_form("/ui/logout", &html! { button.i-logout { "Log out" } })
    }

    /// Rejects a form whose CSRF token does not belong to this session.
    pub(super) fn check_csrf(&self, csrf: &str) -> Result<(), RequestError> {
        // Compare digests, so that the timing of the comparison reveals nothing about the token.
        let is_ours = sha256(csrf.as_bytes()) == sha256(self.csrf().as_bytes());
        is_ours.then_some(()).ok_or(RequestError::Forbidden(
            "This form belongs to another session. Reload the page.",
        ))
    }

    /// Checks the CSRF token, and rejects read-only users.
    pub(super) fn authorize_change(&self, csrf: &str) -> Result<(), RequestError> {
        self.check_csrf(csrf)?;
        self.require_admin()
    }

    fn csrf_form(&self, path: &str, fields: &Html) -> Html {
        html! { form method="post" action=(path) { input type="hidden" name="csrf" value=(self.csrf()); (fields) } }
    }

    /// Returns the CSRF token. It is sent in a form field, because a form cannot set a header
    /// without JavaScript.
    fn csrf(&self) -> String {
        sha256(format!("csrf {}", self.token).as_bytes())
    }
}
