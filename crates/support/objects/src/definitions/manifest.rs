//! Problems of a CustomResourceDefinition with the fields of `v1`, in place of those of Kubernetes' internal form.

use crate::Cause;

/// Fields of the internal form, and where a manifest has them. What all versions share is shown in the first.
const MOVED: [(&str, &str); 6] = [
    ("spec.validation", "spec.versions[0].schema"),
    ("spec.subresources", "spec.versions[0].subresources"),
    ("spec.selectableFields", "spec.versions[0].selectableFields"),
    (
        "spec.additionalPrinterColumns",
        "spec.versions[0].additionalPrinterColumns",
    ),
    (
        "spec.conversion.webhookClientConfig",
        "spec.conversion.webhook.clientConfig",
    ),
    (
        "spec.conversion.conversionReviewVersions",
        "spec.conversion.webhook.conversionReviewVersions",
    ),
];

/// A problem of a new definition for its author. None if it only repeats one of `spec.versions`.
pub(crate) fn as_written(mut cause: Cause) -> Option<Cause> {
    if ["spec.version", "status.storedVersions"].contains(&&*cause.field) {
        return None;
    }
    for (internal, written) in MOVED {
        if let Some(rest) = cause.field.strip_prefix(internal) {
            cause.field = format!("{written}{rest}");
        }
    }
    cause.field = cause.field.replace(".JSONPath", ".jsonPath");
    // The value is the whole schema.
    if cause.field.ends_with(".openAPIV3Schema")
        && let Some((_, why)) = cause.message.rsplit_once("}: ")
    {
        cause.message = format!("Invalid value: {why}");
    }
    Some(cause)
}
