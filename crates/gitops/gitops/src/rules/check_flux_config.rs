//! `CFC` rules: the preset `check-flux-config`.

use crate::finding::Severity;

use super::Rule;

/// All rules of the preset.
pub(crate) const RULES: [&Rule; 6] = [&CFC001, &CFC002, &CFC003, &CFC004, &CFC005, &CFC006];

/// Infinite retries.
pub(crate) static CFC001: Rule = Rule {
    id: "CFC001",
    title: "a HelmRelease does not retry for ever",
    severity: Severity::Warning,
    consequence: "a release that cannot work is never reported as failed",
    fix: "set a finite number of retries, such as 3",
    page: "Found where `retries` is -1 in the remediation of an install or an upgrade.\n",
};

/// No health checks.
pub(crate) static CFC002: Rule = Rule {
    id: "CFC002",
    title: "a Kustomization has `healthChecks`",
    severity: Severity::Warning,
    consequence: "Flux does not report whether its critical workloads are healthy",
    fix: "add `healthChecks` for critical services",
    page: "Found where a Kustomization has no `healthChecks`.\n",
};

/// No `wait`.
pub(crate) static CFC003: Rule = Rule {
    id: "CFC003",
    title: "a Kustomization says whether it waits",
    severity: Severity::Warning,
    consequence: "what depends on it begins before it works",
    fix: "set `wait: true` for infrastructure and what others depend on",
    page: "Found where a Kustomization has no `wait`.\n",
};

/// No timeout.
pub(crate) static CFC004: Rule = Rule {
    id: "CFC004",
    title: "a Kustomization has a `timeout`",
    severity: Severity::Warning,
    consequence: "a large deployment fails after the interval, or a stuck one is noticed late",
    fix: "set `timeout`",
    page: "Found where a Kustomization has no `timeout`.\n",
};

/// A `sourceRef` without a namespace.
pub(crate) static CFC005: Rule = Rule {
    id: "CFC005",
    title: "a `sourceRef` names the namespace of its source",
    severity: Severity::Warning,
    consequence: "the source is looked for in the namespace of the object",
    fix: "set `namespace: flux-system`, or that of the source",
    page: "Found where a `sourceRef` has no `namespace`, and no source of its kind and name exists in the\nobject's own namespace.\n",
};

/// No resource requests and limits.
pub(crate) static CFC006: Rule = Rule {
    id: "CFC006",
    title: "a HelmRelease sets `resources`",
    severity: Severity::Warning,
    consequence: "its Pods are the first to be evicted, or take a node's memory from the others",
    fix: "set requests and limits in the values",
    page: "Found where the values of a HelmRelease have no `resources`. Where its file has one that is commented\nout, somebody has thought of it, and it is only information.\n",
};
