//! TLS, HTTP and client certificates.

mod admission;
mod authenticate;
mod certificates;
mod connections;
mod interceptor;
mod kubeconfig;
mod listener;
mod mount;
mod responder;
mod timeouts;
mod tls;

pub use certificates::CertificateError;
pub(crate) use certificates::{Certificates, Pair, usual_names};
pub(crate) use connections::Connections;
pub use interceptor::{Addresses, Interceptor, Next};
pub(crate) use kubeconfig::kubeconfig;
pub(crate) use listener::Listener;
pub use mount::Administrator;
pub(crate) use mount::Mount;
pub(crate) use responder::Responder;
pub use tls::OWN_NAME;
pub(crate) use tls::server_config;
