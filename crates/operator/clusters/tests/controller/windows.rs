//! Tests the changes that wait for a date: maintenance windows, and the renewal of certificates.

use std::time::Duration;

use nico_clock as clock;
use serde_json::{Value, json};

use crate::lab::{COMMIT, Lab};
use crate::time::MARGIN;
use crate::versions::{change, commit, rolled};

const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);

/// The margin before a window, whose times are whole minutes.
const WINDOW_MARGIN: Duration = Duration::from_mins(2);

fn two_nodes() -> Value {
    json!({"controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]}})
}

/// A daily window of one hour that first opens after `delay`.
fn window_in(delay: Duration) -> Value {
    let time = |offset: Duration| (clock::now() + offset).strftime("%H:%M").to_string();
    let window = json!({"start": time(delay), "end": time(delay + HOUR)});
    json!({"rollout": {"schedule": {"timeZone": "UTC", "windows": [window]}}})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_waits_for_its_window_and_the_next_one_for_the_next_day() {
    let mut lab = Lab::start(&["cp-01", "w-01"]).await;
    let operator = lab.form(two_nodes()).await;
    change(&lab, window_in(HOUR * 6)).await;
    let mut running = COMMIT.to_owned();
    for (next, wait) in [(commit('2'), HOUR * 6), (commit('3'), DAY - HOUR)] {
        change(&lab, json!({"ref": next})).await;
        lab.blocker("OutsideWindow").await;
        operator.skip(wait - WINDOW_MARGIN).await;
        lab.blocker("OutsideWindow").await;
        for machine in ["cp-01", "w-01"] {
            assert_eq!(lab.layer.commits()(machine).unwrap(), running);
        }
        operator.skip(WINDOW_MARGIN).await;
        assert_eq!(rolled(&lab, &next).await.len(), 2);
        running = next;
        operator.skip(HOUR).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_renewed_in_its_last_30_days_and_outside_a_window_in_its_last_week() {
    let mut lab = Lab::start(&["cp-01", "w-01"]).await;
    let operator = lab.form(two_nodes()).await;
    change(&lab, window_in(HOUR * 6)).await;
    let date = |offset: Duration| format!("{:.0}", clock::now() + offset);
    let certificate = json!({"file": "kubelet.crt", "notBefore": date(Duration::ZERO), "notAfter": date(DAY * 365)});
    lab.patch_machine_status("w-01", json!({"certificate": certificate}))
        .await;

    operator.skip(DAY * 335 - MARGIN).await;
    assert_eq!(lab.status("home").await.blockers, []);
    operator.skip(MARGIN).await;
    lab.blocker("OutsideWindow").await;
    assert_eq!(lab.open_operations().await, [""; 0]);

    // No reconcile has fallen into a window.
    operator.skip(DAY * 23).await;
    let restarts = lab.complete(&["w-01 RestartKubernetes"]).await;
    assert!(restarts[0].spec.renew_certificates);
}
