//! Subresources of running Pods: logs, commands, connections. No Pod really runs, so this only
//! answers what needs no Node.

use serde_json::Value;

use crate::objects::{items, text};
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;

use super::get;

/// Answers a request for something that only a Node could give.
pub(super) async fn answer(
    scope: &Scope<'_>,
    name: &str,
    subresource: &str,
) -> Result<Answer, Status> {
    let (_, pod) = get::read(scope, name).await?;
    if subresource != "portforward" {
        let container = scope.request.query.get("container").unwrap_or_default();
        check_container(&pod, container).map_err(Status::bad_request)?;
    }
    match (text(&pod["spec"]["nodeName"]), subresource) {
        ("", "log") => Ok(Answer::nothing()),
        ("", _) => Err(Status::bad_request(format!(
            "pod {name} does not have a host assigned"
        ))),
        _ => Err(Status::bad_request(format!(
            "this server runs no pods: {subresource} of {name:?} is not possible"
        ))),
    }
}

/// A Pod with several containers must be asked for one of them.
fn check_container(pod: &Value, wanted: &str) -> Result<(), String> {
    let name = text(&pod["metadata"]["name"]);
    let names = |list: &str| -> Vec<&str> {
        items(&pod["spec"][list])
            .map(|container| text(&container["name"]))
            .collect()
    };
    let usual = names("containers");
    let others = [
        ("init", names("initContainers")),
        ("ephemeral", names("ephemeralContainers")),
    ];
    if !wanted.is_empty() {
        let known = usual.contains(&wanted) || others.iter().any(|(_, it)| it.contains(&wanted));
        let why = format!("container {wanted} is not valid for pod {name}");
        return known.then_some(()).ok_or(why);
    }
    if usual.len() == 1 {
        return Ok(());
    }
    let mut why = format!(
        "a container name must be specified for pod {name}, choose one of: [{}]",
        usual.join(" ")
    );
    for (kind, names) in others.iter().filter(|(_, names)| !names.is_empty()) {
        why.push_str(&format!(
            " or one of the {kind} containers: [{}]",
            names.join(" ")
        ));
    }
    Err(why)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn one_of_several_containers_must_be_named() {
        let pod = json!({"metadata": {"name": "p"}, "spec": {
            "containers": [{"name": "c"}, {"name": "d"}], "initContainers": [{"name": "i"}]}});
        assert_eq!(
            check_container(&pod, "").unwrap_err(),
            "a container name must be specified for pod p, choose one of: [c d] or one of the init \
             containers: [i]"
        );
        assert!(check_container(&pod, "i").is_ok());
        assert_eq!(
            check_container(&pod, "x").unwrap_err(),
            "container x is not valid for pod p"
        );
        let single = json!({"spec": {"containers": [{"name": "c"}]}});
        assert!(check_container(&single, "").is_ok());
    }
}
