//! Error categories, which determine the backoff, the metric label and the severity of an error.

/// The category of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Category {
    /// A temporary failure, such as a network outage or a busy server. Retried indefinitely.
    Transient,
    /// A dependency is not ready. Requeued when the dependency changes, or after an interval.
    Waiting,
    /// The user must fix something that they supplied, such as a spec. Retried when it changes.
    InvalidInput,
    /// A concurrent write won. Retried immediately with the current state.
    Conflict,
    /// A bug in NICO.
    Bug,
}

/// An error that has a [`Category`].
pub trait Categorized {
    /// Returns the category of the error.
    fn category(&self) -> Category;
}

impl Category {
    /// Every category.
    pub const ALL: [Self; 5] = [
        Self::Transient,
        Self::Waiting,
        Self::InvalidInput,
        Self::Conflict,
        Self::Bug,
    ];

    /// Returns the value used in metric labels.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Transient => "transient",
            Self::Waiting => "waiting",
            Self::InvalidInput => "invalid_input",
            Self::Conflict => "conflict",
            Self::Bug => "bug",
        }
    }
}

impl Categorized for kube::Error {
    /// Categorizes by status code. 409 is a conflict, and 400 and 422 mean that NICO sent an
    /// invalid request. Everything else can be temporary: 403 while RBAC is being set up, 404 for a
    /// CRD that is not installed yet, 5xx, and connection errors.
    fn category(&self) -> Category {
        match self {
            Self::Api(status) if status.code == 409 => Category::Conflict,
            Self::Api(status) if matches!(status.code, 400 | 422) => Category::Bug,
            Self::SerdeError(_) => Category::Bug,
            _ => Category::Transient,
        }
    }
}
