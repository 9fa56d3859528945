//! NICO's own template, for a folder that has none. Its files are in `starter/` of this crate.

macro_rules! embedded {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("../starter/", $name))),)*]
    };
}

/// The sample of the inputs.
pub(crate) const SAMPLE: &str = include_str!("../starter/cluster.toml");

/// The `.gitignore`. Under its real name it would apply to this crate.
pub(crate) const IGNORED: &str = include_str!("../starter/gitignore");

/// The SSH host keys that GitHub, GitLab and Codeberg publish.
pub(crate) const KNOWN_HOSTS: &str = include_str!("../starter/known_hosts");

/// Names and contents, in the order of writing. The settings come last: with them, the template is there.
pub(crate) const FILES: &[(&str, &str)] = embedded![
    "template/.sops.yaml.j2",
    "template/bootstrap/deploy-key.sops.yaml.j2",
    "template/bootstrap/helmfile.yaml.j2",
    "template/bootstrap/sops-age.sops.yaml.j2",
    "template/bootstrap/values.yaml.gotmpl.j2",
    "template/kubernetes/apps/flux-system/flux-instance/app/helmrelease.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-instance/app/kustomization.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-instance/app/ocirepository.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-instance/ks.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-operator/app/helmrelease.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-operator/app/kustomization.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-operator/app/ocirepository.yaml.j2",
    "template/kubernetes/apps/flux-system/flux-operator/ks.yaml.j2",
    "template/kubernetes/apps/flux-system/kustomization.yaml.j2",
    "template/kubernetes/apps/flux-system/namespace.yaml.j2",
    "template/kubernetes/apps/kube-system/cilium/app/helmrelease.yaml.j2",
    "template/kubernetes/apps/kube-system/cilium/app/kustomization.yaml.j2",
    "template/kubernetes/apps/kube-system/cilium/app/ocirepository.yaml.j2",
    "template/kubernetes/apps/kube-system/cilium/ks.yaml.j2",
    "template/kubernetes/apps/kube-system/kustomization.yaml.j2",
    "template/kubernetes/apps/kube-system/namespace.yaml.j2",
    "template/kubernetes/components/sops/cluster-secrets.sops.yaml.j2",
    "template/kubernetes/components/sops/kustomization.yaml.j2",
    "template/kubernetes/flux/cluster/ks.yaml.j2",
    "template/talos/patches/controller/cluster.yaml.j2",
    "template/talos/patches/encrypted-disk.yaml.j2",
    "template/talos/patches/global/machine.yaml.j2",
    "template/talos/talconfig.yaml.j2",
    "template/talos/talenv.yaml.j2",
    "makejinja.toml",
];

#[cfg(test)]
mod tests;
