//! The clock of the machines, and the ports that open and close with them.
//!
//! One task does both, so that a port is open before anybody can see that its machine is up.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::apid::Apid;
use super::kubernetes::Kubernetes;
use super::model::World;
use super::shared::{Shared, State};

pub(super) const TALOS_PORT: u16 = 50000;
pub(super) const KUBERNETES_PORT: u16 = 6443;

/// The number of steps in a reboot.
const STEPS: u32 = 10;

/// What answers at a port. Its connections end when this changes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Behind {
    /// The machine, and the serial number of its API.
    Talos(usize, u64),
    Kubernetes(usize),
}

struct Port {
    address: SocketAddr,
    listener: TcpListener,
    behind: Behind,
    closed: CancellationToken,
    _close: DropGuard,
}

pub(super) struct Ports {
    pub shared: Arc<Shared>,
    pub apid: Arc<Apid>,
    pub vip: Ipv4Addr,
    pub kubernetes: Arc<Kubernetes>,
}

pub(super) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

impl Ports {
    /// Runs for ever.
    pub(super) async fn run(self, reboot_time: Duration) {
        let (mut open, step) = (Vec::new(), reboot_time / STEPS);
        let mut due = Some(Instant::now());
        loop {
            tokio::select! {
                () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    due = self.shared.step(|state| {
                        let moved = state.world.tick();
                        self.adjust(&mut open, state);
                        let deadline = state.world.next_deadline();
                        let deadline = deadline.and_then(|it| self.shared.start.checked_add(it));
                        moved.then(|| Instant::now() + step).or(deadline.map(Instant::from_std))
                    });
                }
                () = self.shared.disturbed.notified() => {
                    let next = Instant::now() + step;
                    due = Some(due.map_or(next, |due| due.min(next)));
                    self.shared.step(|state| self.adjust(&mut open, state));
                }
                (stream, behind, closed) = accept(&open) => self.serve(stream, behind, closed),
            }
        }
    }

    fn wanted(&self, world: &World) -> Vec<(SocketAddr, Behind)> {
        let mut wanted = Vec::new();
        for (index, machine) in world.machines.iter().enumerate() {
            if machine.is_cut_off() {
                continue;
            }
            if let Some(api) = machine.api() {
                let behind = Behind::Talos(index, api.serial);
                wanted.push(((machine.address, TALOS_PORT).into(), behind));
            }
            if world.serves_kubernetes(index) {
                let behind = Behind::Kubernetes(index);
                wanted.push(((machine.address, KUBERNETES_PORT).into(), behind));
            }
        }
        let vip = SocketAddr::from((self.vip, KUBERNETES_PORT));
        let is_declared = |holder: &usize| {
            let configuration = world.machines[*holder].active();
            !world.machines[*holder].is_cut_off()
                && configuration.is_some_and(|it| it.has_vip(&self.vip.to_string()))
        };
        let holder = world.vip_holder.filter(is_declared);
        wanted.extend(holder.map(|it| (vip, Behind::Kubernetes(it))));
        wanted
    }

    fn adjust(&self, open: &mut Vec<Port>, state: &mut State) {
        let wanted = self.wanted(&state.world);
        open.retain(|port| wanted.iter().any(|(address, _)| *address == port.address));
        for (address, behind) in wanted {
            let known = open.iter().position(|port| port.address == address);
            let listener = match known {
                Some(known) if open[known].behind == behind => continue,
                Some(known) => Ok(open.swap_remove(known).listener),
                None => listen(address),
            };
            let closed = CancellationToken::new();
            match listener {
                Ok(listener) => open.push(Port {
                    address,
                    listener,
                    behind,
                    _close: closed.clone().drop_guard(),
                    closed,
                }),
                Err(error) => tracing::error!(%address, %error, "a node cannot listen"),
            }
        }
        let listening = open.iter().filter_map(|port| match port.behind {
            Behind::Talos(machine, _) => Some(machine),
            Behind::Kubernetes(_) => None,
        });
        state.listening = listening.collect();
    }

    fn serve(&self, stream: TcpStream, behind: Behind, closed: CancellationToken) {
        let _ = stream.set_nodelay(true);
        let index = match behind {
            Behind::Kubernetes(index) => index,
            Behind::Talos(machine, _) => {
                tokio::spawn(self.apid.clone().serve(stream, machine, closed));
                return;
            }
        };
        let (address, configuration) = self.shared.look(|state| {
            let machine = &state.world.machines[index];
            (machine.address, machine.active().cloned())
        });
        let kubernetes = self.kubernetes.clone();
        tokio::spawn(closed.run_until_cancelled_owned(async move {
            if let Some(configuration) = configuration
                && let Err(error) = kubernetes
                    .front
                    .serve(stream, address, &configuration)
                    .await
            {
                tracing::debug!(%error, "a connection to Kubernetes was closed");
            }
        }));
    }
}

async fn accept(open: &[Port]) -> (TcpStream, Behind, CancellationToken) {
    std::future::poll_fn(|context| {
        for port in open {
            match port.listener.poll_accept(context) {
                Poll::Ready(Ok((stream, _))) => {
                    return Poll::Ready((stream, port.behind, port.closed.clone()));
                }
                Poll::Ready(Err(_)) => context.waker().wake_by_ref(),
                Poll::Pending => {}
            }
        }
        Poll::Pending
    })
    .await
}
