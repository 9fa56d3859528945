//! Maintains the ConfigMap: confirms invitations, and publishes the URL and the problems.

use std::path::Path;
use std::time::Duration;

use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams};
use kube::runtime::{WatchStreamExt, watcher};
use nico_api::netboot::{NAME, Service, keys};
use nico_clock as clock;
use nico_enrolment::edits;
use serde_json::json;
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::state::Shared;
use crate::traffic::Firewall;

const INTERVAL: Duration = Duration::from_secs(1);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// `permanent` is a problem that lasts until the next start.
pub(crate) async fn maintain(shared: &Shared, permanent: Option<&str>) {
    let only = watcher::Config::default().fields(&format!("metadata.name={NAME}"));
    let mut events = watcher(shared.api::<ConfigMap>(), only)
        .default_backoff()
        .boxed();
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (firewall, mut reported, mut failure) = (firewall(), Vec::new(), None);
    // The outer `None` until the ConfigMap has been listed.
    let mut stored: Option<Option<ConfigMap>> = None;
    let mut listed = None;
    shared.files.prefetch();
    loop {
        tokio::select! {
            Some(event) = events.next() => match event {
                Ok(watcher::Event::Init) => listed = None,
                Ok(watcher::Event::InitApply(map)) => listed = Some(map),
                Ok(watcher::Event::InitDone) => stored = Some(listed.take()),
                Ok(watcher::Event::Apply(map)) => stored = Some(Some(map)),
                Ok(watcher::Event::Delete(_)) => stored = Some(None),
                Err(error) => tracing::warn!(%error, "cannot watch the ConfigMap {NAME}"),
            },
            _ = ticks.tick() => {}
        }
        let Some(map) = &stored else {
            continue;
        };
        let current = map.as_ref().map_or_default(Service::of);
        let desired = update(shared, &current, permanent, firewall);
        for problem in desired.problems.iter().filter(|it| !reported.contains(*it)) {
            tracing::warn!("network boot: {problem}");
        }
        reported.clone_from(&desired.problems);
        if desired != current {
            let error = match write(shared, map.as_ref(), &desired).await {
                Err(kube::Error::Api(status)) if status.code == 409 => None,
                result => result.err().map(|it| it.to_string()),
            };
            if let Some(error) = error.as_ref().filter(|_| error != failure) {
                tracing::warn!(error, "cannot write the ConfigMap {NAME}");
            }
            failure = error;
        }
    }
}

/// Starts a requested invitation, and returns what the ConfigMap should say.
fn update(
    shared: &Shared,
    current: &Service,
    permanent: Option<&str>,
    firewall: Firewall,
) -> Service {
    let (now, address) = (clock::now(), shared.interface.address());
    let mut state = shared.state();
    let mut service = Service {
        url: Some(format!(
            "http://{}:{}/boot",
            address.as_ref().unwrap_or(&std::net::Ipv4Addr::UNSPECIFIED),
            shared.port
        )),
        invite: None,
        invited_until: current.invited_until,
        problems: Vec::from_iter(address.err().map(|it| it.to_string())),
    };
    if let Some(seconds) = current.invite {
        let end = now + SignedDuration::from_secs(seconds.into());
        service.invited_until = Timestamp::from_second(end.as_second()).ok();
    }
    if service.invitation(now).is_some() && service.invited_until != state.service.invited_until {
        state.traffic.invited(now);
        shared.files.prefetch();
    }
    service.problems.extend(shared.files.problems());
    if service.invitation(now).is_some() {
        service.problems.extend(permanent.map(str::to_owned));
        let heard = state
            .traffic
            .problems(&shared.interface.name, shared.port, firewall, now);
        service.problems.extend(heard);
    }
    for problem in &mut service.problems {
        *problem = problem.replace(['\n', '\r'], " ");
    }
    state.service = service.clone();
    service
}

async fn write(
    shared: &Shared,
    stored: Option<&ConfigMap>,
    service: &Service,
) -> Result<(), kube::Error> {
    let data = [
        (keys::URL, service.url.clone()),
        (keys::INVITE, None),
        (
            keys::INVITED_UNTIL,
            service.invited_until.map(|it| it.to_string()),
        ),
        (
            keys::PROBLEMS,
            Some(service.problems.join("\n")).filter(|it| !it.is_empty()),
        ),
    ];
    let api = shared.api::<ConfigMap>();
    let Some(stored) = stored else {
        let mut map = ConfigMap::default();
        map.metadata.name = Some(NAME.to_owned());
        map.data = Some(
            data.into_iter()
                .filter_map(|(key, value)| Some((key.to_owned(), value?)))
                .collect(),
        );
        return api.create(&edits::post_params(), &map).await.map(drop);
    };
    let data = std::collections::BTreeMap::from(data);
    let patch =
        json!({"metadata": {"resourceVersion": stored.metadata.resource_version}, "data": data});
    api.patch(NAME, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .map(drop)
}

/// Records that network boot is off. An invitation outlasts a restart.
pub(crate) async fn withdraw(shared: &Shared) {
    let patch = Patch::Merge(json!({"data": {keys::URL: null, keys::PROBLEMS: null}}));
    let (api, parameters) = (shared.api::<ConfigMap>(), PatchParams::default());
    timeout(SHUTDOWN_TIMEOUT, api.patch(NAME, &parameters, &patch))
        .await
        .ok();
}

fn firewall() -> Firewall {
    let has = |program: &str| {
        nico_process::find(Path::new(program)).is_some()
            || Path::new("/usr/sbin").join(program).exists()
    };
    if Path::new("/etc/NIXOS").exists() {
        Firewall::Nixos
    } else if has("firewall-cmd") {
        Firewall::Firewalld
    } else if has("ufw") {
        Firewall::Ufw
    } else {
        Firewall::Iptables
    }
}
