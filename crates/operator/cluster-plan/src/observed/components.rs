//! The parts of a node that the health check compares before and after an update.

use std::time::Duration;

/// The components of one machine, or the reason why they cannot be read.
pub type Examination = Result<Vec<Component>, String>;

/// The name of the test that starts a Pod.
pub const POD_START: &str = "pod-start";

/// Takes its place if the API refuses the Pod. In a health check, both fail if that is because a webhook does not answer,
/// which the node may have caused.
pub const POD_ADMISSION: &str = "pod-admission";

/// The cause, if the test Pod is refused because a webhook does not answer.
pub fn unanswered_webhook(components: &[Component]) -> Option<&str> {
    let cause = |name: &str| match &components.iter().find(|it| it.name == name)?.state {
        State::Down(cause) => Some(cause.as_str()),
        State::Up(_) | State::Stopped => None,
    };
    cause(POD_START).and(cause(POD_ADMISSION))
}

/// Tells the name of an add-on from that of the node's own Pod of it.
pub const ON_OTHER_NODES: &str = " on other nodes, revision ";

/// The name of a component as users know it.
pub(crate) fn plain_name(name: &str) -> &str {
    name.split_once(ON_OTHER_NODES).map_or(name, |it| it.0)
}

/// One part of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Component {
    /// The kind.
    pub kind: Kind,
    /// The name by which a user exempts it, such as `kube-system/kube-proxy` or `chronyd.service`.
    pub name: String,
    /// The current state.
    pub state: State,
    /// The time since the last restart; `None` if the component has not been restarted.
    pub restarted: Option<Duration>,
}

/// The kinds of components. A fault of one kind tends to break the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A systemd service or socket.
    Unit,
    /// Something that NICO tries on the node, such as starting a Pod.
    Test,
    /// A static Pod.
    StaticPod,
    /// The node's Pod of a DaemonSet.
    DaemonSet,
    /// The Pods of a workload in `kube-system` on the other nodes. Its name ends with [`ON_OTHER_NODES`] and its revision.
    Addon,
}

/// The state of a component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// The component works. The text identifies this run, and changes with each restart.
    Up(String),
    /// A unit is inactive without an error, which is normal for many.
    Stopped,
    /// The component does not work. The text follows its name in a sentence.
    Down(String),
}

impl Component {
    /// The name that all revisions of an add-on share.
    pub(crate) fn family(&self) -> &str {
        self.name
            .split_inclusive(ON_OTHER_NODES)
            .next()
            .unwrap_or_default()
    }

    /// A sentence about the component.
    pub(crate) fn describe(&self, predicate: &str) -> String {
        let name = &self.name;
        match self.kind {
            Kind::Unit => format!("{name} {predicate}"),
            Kind::Test => format!("{predicate} ({name})"),
            Kind::StaticPod => format!("the static Pod {name} {predicate}"),
            Kind::Addon => format!("the Pod of {} {predicate}", plain_name(name)),
            Kind::DaemonSet => format!("the Pod of DaemonSet {name} {predicate}"),
        }
    }
}
