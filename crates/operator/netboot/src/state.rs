//! The state that the servers and the controllers share.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kube::{Api, Resource};
use nico_api::netboot::Service;
use nico_clock as clock;
use nico_runtime::context::Context;

use crate::Settings;
use crate::admission::{self, Known, Refusal};
use crate::files::Files;
use crate::interface::Interface;
use crate::mac::Mac;
use crate::search::Searches;
use crate::traffic::{Incident, Traffic};

/// Everything that one term as the leader needs.
pub(crate) struct Shared {
    pub(crate) context: Context,
    /// The namespace of new Machines.
    pub(crate) namespace: String,
    pub(crate) interface: Interface,
    pub(crate) port: u16,
    pub(crate) files: Arc<Files>,
    /// Held during the API requests for a client, so that the limit of pending Machines is exact, and a crowd of clients
    /// needs only one connection to the API.
    pub(crate) api_turn: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The Machines of all namespaces by UID; `None` until they have been listed.
    pub(crate) machines: Option<HashMap<String, Known>>,
    pub(crate) service: Service,
    pub(crate) traffic: Traffic,
    pub(crate) searches: Searches,
}

impl Shared {
    pub(crate) fn new(
        context: Context,
        settings: &Settings,
        interface: Interface,
        files: Arc<Files>,
    ) -> Self {
        Self {
            namespace: settings
                .namespace
                .as_ref()
                .unwrap_or(&context.namespace)
                .clone(),
            context,
            interface,
            port: settings.port,
            files,
            api_turn: tokio::sync::Mutex::default(),
            state: Mutex::default(),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The API of a kind in the namespace of new Machines.
    pub(crate) fn api<K: Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>>(
        &self,
    ) -> Api<K> {
        Api::namespaced(self.context.client.clone(), &self.namespace)
    }
}

impl State {
    /// Decides whether a machine may boot the installer; `None` while the installed machines are not known.
    pub(crate) fn admit(&mut self, mac: Mac, has_token: bool) -> Option<Result<(), Refusal>> {
        let now = clock::now();
        let is_invited = has_token || self.service.invitation(now).is_some();
        let decision = admission::decide(self.machines.as_ref()?.values(), mac, is_invited);
        if let Err(refusal) = &decision {
            self.traffic.record(Incident::Refused(refusal.clone()), now);
        }
        Some(decision)
    }

    /// Records that the machine with this MAC address may have an IP address, if it meets a condition.
    pub(crate) fn hint(&mut self, mac: Mac, address: Ipv4Addr, holds: fn(&Known) -> bool) {
        let machines = self.machines.iter().flat_map(HashMap::values);
        for machine in machines.filter(|it| it.has_booted_with(mac) && holds(it)) {
            self.searches.hint(machine, address, clock::now());
        }
    }
}
