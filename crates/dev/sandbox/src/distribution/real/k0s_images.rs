//! The images that a real k0s would pull, made from the binaries of this machine.

use std::path::{Path, PathBuf};

use crate::command;
use crate::containers::image::Image;
use crate::containers::{ContainersError, require};
use crate::kubeadm::Kubeadm;

/// Writes the images under the names that these k0s binaries ask for.
pub(super) fn write(
    directory: &Path,
    binaries: &[PathBuf],
    tools: &Kubeadm,
) -> Result<(), ContainersError> {
    let list =
        |it: &PathBuf| command::run(&it.to_string_lossy(), &["airgap", "list-images", "--all"]);
    let listed = binaries.iter().map(list).collect::<Result<String, _>>()?;
    let tags = |name: &str| {
        Vec::from_iter(
            listed
                .lines()
                .filter(|it| it.contains(name))
                .map(str::to_owned),
        )
    };

    let mut image = Image::default();
    image.add_busybox(&require("busybox", "the Debian package busybox-static")?)?;
    image.write(&directory.join("pause.tar"), &tags("/pause"))?;
    image.set_entrypoint(include_str!("balancer.sh"));
    image.write(&directory.join("balancer.tar"), &tags("/envoy"))?;

    let mut proxy = tools.image_with_iptables()?;
    proxy.add_binary(
        &tools.releases()[0].binary("kube-proxy"),
        "/usr/local/bin/kube-proxy",
    )?;
    Ok(proxy.write(&directory.join("kube-proxy.tar"), &tags("/kube-proxy"))?)
}
