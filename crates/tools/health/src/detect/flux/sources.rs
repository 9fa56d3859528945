//! A source that cannot be fetched.

use super::failure::{Failure, failures};
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "source-not-ready",
    layer: Layer::Flux,
    finds: "A GitRepository, OCIRepository, HelmRepository, HelmChart, Bucket or ExternalArtifact \
         cannot be fetched. The last fetched revision stays applied.",
    severity: "critical",
    fix: "check the source's URL, reference and credentials",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context).filter(Failure::is_of_a_source) {
        let issue = failure.issue(found, "cannot be fetched");
        issue.suspects(failure.suspects(context));
        if let Some(fix) = fix(&failure.story) {
            issue.fix(fix);
        }
    }
}

/// What to do about a failure that is known.
fn fix(story: &str) -> Option<&'static str> {
    const KNOWN: &[(&[&str], &str)] = &[
        (
            &[
                "authentication required",
                "ssh: handshake",
                "unauthorized",
                "401",
                "403",
                "denied",
            ],
            "update the credentials in the source's Secret",
        ),
        (
            &[
                "manifest unknown",
                "no chart version",
                "no chart name",
                "not found",
                "404",
                "no match found for semver",
            ],
            "use a version, tag or path that exists",
        ),
        (
            &["x509", "certificate"],
            "trust the server's CA (spec.certSecretRef), or renew the server's certificate",
        ),
        (
            &["no such host", ":53"],
            "check that the cluster can resolve the host name",
        ),
    ];
    let known = KNOWN
        .iter()
        .find(|(words, _)| words.iter().any(|word| story.contains(word)));
    known.map(|(_, fix)| *fix)
}
