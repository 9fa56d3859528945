//! The APIs that a minor version of Kubernetes removes.

/// Resources whose objects are lost, as `GROUP/VERSION/PLURAL`. They are those that `talosctl upgrade-k8s` looks for.
const RESOURCES: [(u32, &str); 4] = [
    (29, "networking.k8s.io/v1alpha1/clustercidrs"),
    (32, "resource.k8s.io/v1alpha3/podschedulingcontexts"),
    (37, "scheduling.k8s.io/v1alpha2/workloads"),
    (37, "scheduling.k8s.io/v1alpha2/podgroups"),
];

/// The resources that Kubernetes 1.`minor` removes with their objects, as `GROUP/VERSION/PLURAL`.
pub fn resources(minor: u32) -> impl Iterator<Item = &'static str> {
    RESOURCES
        .into_iter()
        .filter(move |it| it.0 == minor)
        .map(|it| it.1)
}

/// Finds the APIs that Kubernetes 1.`minor` removes in the metrics of an API server, each as `GROUP/VERSION PLURAL`.
pub fn requested(metrics: &str, minor: u32) -> Vec<String> {
    let api = |line: &str| {
        let labels = line.strip_prefix("apiserver_requested_deprecated_apis{")?;
        let label = |name: &str| {
            let mut pairs = labels
                .split([',', '}'])
                .filter_map(|pair| pair.split_once('='));
            pairs
                .find(|(key, _)| *key == name)
                .map(|(_, value)| value.trim_matches('"'))
        };
        label("removed_release").filter(|it| *it == format!("1.{minor}"))?;
        let (group, version, resource) = (label("group")?, label("version")?, label("resource")?);
        // The search for objects is such a request itself.
        let is_searched = resources(minor).any(|it| it == format!("{group}/{version}/{resource}"));
        (!is_searched).then(|| format!("{group}/{version} {resource}"))
    };
    let mut found = Vec::from_iter(metrics.lines().filter_map(api));
    found.dedup();
    found
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_apis_that_the_new_version_removes_are_named() {
        let line = |(release, resource, part)| {
            format!(
                "apiserver_requested_deprecated_apis{{group=\"resource.k8s.io\",removed_release=\"{release}\",\
                 resource=\"{resource}\",subresource=\"{part}\",version=\"v1alpha3\"}} 1\n"
            )
        };
        let lines = [
            ("1.32", "as", ""),
            ("1.32", "as", "status"),
            ("", "bs", ""),
            ("1.33", "cs", ""),
            ("1.32", "podschedulingcontexts", ""),
        ];
        assert_eq!(
            super::requested(&lines.map(line).concat(), 32),
            ["resource.k8s.io/v1alpha3 as"]
        );
    }
}
