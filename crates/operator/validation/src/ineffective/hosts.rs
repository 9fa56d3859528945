//! The ineffective fields of a Machine, a NixosConfiguration and a MachineOperation.

use super::Check;

pub(super) fn machine(check: &mut Check<'_>) {
    for label in [
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
    ] {
        if check.get("node.labels").get(label).is_some() {
            check.warn(
                "node.labels",
                &format!("has {label}, which the kubelet sets back"),
            );
        }
    }
    if check.text("power.ipmi.host").matches(':').count() == 1 {
        check.warn(
            "power.ipmi.host",
            "cannot be reached with a port in it; use `port`",
        );
    }
    if !check.has("power.ipmi") && !check.has("power.redfish") {
        check.ignores("power", &["identity", "bootMode"], "without a BMC");
    }
    if check.has("power.wakeOnLan") {
        check.ignores(
            "power",
            &["cycleFrozenTrials", "credentialsRef"],
            "with Wake-on-LAN, which only sends a packet that switches on",
        );
    }
    if !check.get("power").to_string().contains("https://") {
        check.ignores(
            "power",
            &["certificateFingerprint", "http.certificateFingerprint"],
            "without an https:// URL",
        );
    }
}

pub(super) fn configuration(check: &mut Check<'_>) {
    for path in check.items("additionalFiles") {
        let file = check.get(&path);
        for (field, source) in [("inline", "Inline"), ("secretRef", "SecretRef")] {
            if file["valueType"] != source {
                check.ignores(&path, &[field], &format!("without `valueType: {source}`"));
            }
        }
        if file["deliver"] == "Host" || file["valueType"] != "SecretRef" {
            let why = "for a file that is no Secret or has `deliver: Host`";
            check.ignores(&path, &["unsafeInNixStore"], why);
        }
        let is_kept_secret = file["valueType"] == "SecretRef" && file["unsafeInNixStore"] != true;
        if file["deliver"] != "Host" && !is_kept_secret {
            check.ignores(&path, &["mode", "owner"], "without `deliver: Host`");
        }
    }
    if check.get("activation.rollback") == false {
        check.ignores("activation", &["rebootAfterLockout"], "without a rollback");
    }
}

pub(super) fn operation(check: &mut Check<'_>) {
    let type_ = check.text("type");
    for (field, types) in [
        ("renewCertificates", "RestartKubernetes"),
        ("immediate", "PowerOff PowerCycle"),
        ("netboot", "PowerOn PowerCycle"),
        ("haltedAt", "PowerOn"),
        ("hangingBootId", "PowerOn"),
        (
            "drain",
            "Reboot RestartKubernetes PowerOff PowerCycle Maintenance",
        ),
    ] {
        if check.has(field) && !types.split(' ').any(|it| it == type_) {
            check.warn(field, &format!("has no effect with `type: {type_}`"));
        }
    }
}
