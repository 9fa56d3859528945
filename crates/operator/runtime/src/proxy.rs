//! HTTP proxies from environment variables. The implementation is in [`nico_http::proxy`].

pub use nico_http::proxy::{Proxy, ProxyError};
