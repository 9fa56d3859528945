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

pub use certificates::{CertificateError, Certificates, Pair, usual_names};
pub use connections::Connections;
pub use interceptor::{Addresses, Interceptor, Next};
pub use kubeconfig::kubeconfig;
pub use listener::Listener;
pub use mount::{Administrator, Mount};
pub use responder::Responder;
pub use tls::{OWN_NAME, server_config};
