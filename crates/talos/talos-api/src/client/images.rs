//! Calls that pull images and install Talos. Each may take 30 minutes.

use prost::Message;

use super::{Client, LONG};
use crate::error::{Error, ErrorKind, Failure};
use crate::messages::{
    Acknowledgement, ContainerDriver, ContainerdInstance, ContainerdNamespace, ImagePullRequest,
    ImageServicePullRequest, ImageServicePullResponse, InstallSource, Installing,
    LifecycleUpgradeRequest, LifecycleUpgradeResponse, Pulling, RebootMode, Upgrade,
    UpgradeRequest, paths,
};

/// How many lines of a failed installer are quoted.
const LAST_LINES: usize = 8;

/// The places for images on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageNamespace {
    /// For the installer, the kubelet and etcd.
    System,
    /// For Pods, such as those of the control plane.
    Cri,
}

impl ImageNamespace {
    /// As talosctl's `--namespace`: both are in the containerd that keeps images on the disk.
    fn instance(self) -> ContainerdInstance {
        let namespace = match self {
            Self::System => ContainerdNamespace::System,
            Self::Cri => ContainerdNamespace::Cri,
        };
        ContainerdInstance {
            driver: ContainerDriver::Cri.into(),
            namespace: namespace.into(),
        }
    }
}

impl Client {
    /// Pulls an image, by the call that the node has, and gives the name under which it is stored.
    pub async fn pull_image(
        &self,
        image: &str,
        namespace: ImageNamespace,
    ) -> Result<String, Error> {
        let action = "pull the image";
        match self.pull_by_image_service(image, namespace).await {
            Err(failure) if failure.kind == ErrorKind::Unimplemented => {}
            pulled => return pulled.map_err(self.failed(action)),
        }
        let request = ImagePullRequest {
            namespace: namespace.instance().namespace,
            reference: image.to_owned(),
        };
        let client = self.with_timeout(LONG);
        let answer = client.ask(action, paths::IMAGE_PULL, request.encode_to_vec());
        answer.await.map(|_: Acknowledgement| image.to_owned())
    }

    async fn pull_by_image_service(
        &self,
        image: &str,
        namespace: ImageNamespace,
    ) -> Result<String, Failure> {
        let request = ImageServicePullRequest {
            containerd: Some(namespace.instance()),
            image_ref: image.to_owned(),
        };
        let answers = self.open(paths::IMAGE_SERVICE_PULL, request.encode_to_vec(), LONG);
        let (mut answers, mut stored) = (answers.await?, None);
        while let Some(answer) = answers.next().await? {
            if let Some(Pulling::Name(name)) = ImageServicePullResponse::decode(answer)?.response {
                stored = Some(name);
            }
        }
        stored.ok_or_else(|| Failure::malformed("it does not contain the image name"))
    }

    /// The upgrade of Talos up to 1.12: the node checks etcd unless `force`, drains, installs and
    /// reboots by itself. Gives the actor id when the image is pulled, before the rest begins.
    pub async fn upgrade(
        &self,
        image: &str,
        reboot_mode: RebootMode,
        force: bool,
    ) -> Result<String, Error> {
        let request = UpgradeRequest {
            image: image.to_owned(),
            force,
            reboot_mode: reboot_mode.into(),
            ..UpgradeRequest::default()
        };
        let client = self.with_timeout(LONG);
        let answer = client.ask("upgrade", paths::UPGRADE, request.encode_to_vec());
        answer.await.map(|answer: Upgrade| answer.actor_id)
    }

    /// The upgrade from Talos 1.13: writes the other boot slot with an installer that was pulled
    /// into [`ImageNamespace::System`], and gives its output. The node goes on working until it is
    /// rebooted. **A second call before that overwrites the system that runs.**
    ///
    /// After [`ErrorKind::Installer`] the installer has failed. After any other error of a call that
    /// was sent and not refused, it is not known how far it got.
    pub async fn lifecycle_upgrade(&self, image: &str) -> Result<Vec<String>, Error> {
        let mut output = Vec::new();
        let mut failure = match self.install(image, &mut output).await {
            Ok(Some(0)) => return Ok(output),
            Ok(Some(code)) => Failure::new(
                ErrorKind::Installer(code),
                format!("the installer exited with code {code}"),
            ),
            Ok(None) => Failure::new(
                ErrorKind::Other,
                "the call finished without reporting the installer's exit code",
            ),
            Err(failure) => failure,
        };
        for line in &output[output.len().saturating_sub(LAST_LINES)..] {
            failure.message += &format!("\n  {line}");
        }
        Err(self.failed("install")(failure))
    }

    async fn install(&self, image: &str, output: &mut Vec<String>) -> Result<Option<i32>, Failure> {
        let request = LifecycleUpgradeRequest {
            containerd: Some(ImageNamespace::System.instance()),
            source: Some(InstallSource {
                image_name: image.to_owned(),
            }),
        };
        let answers = self.open(paths::LIFECYCLE_UPGRADE, request.encode_to_vec(), LONG);
        let (mut answers, mut exit_code) = (answers.await?, None);
        // The end is waited for also after the exit code: the node cleans up, and holds its lock.
        loop {
            let answer = match answers.next().await {
                Ok(Some(answer)) => answer,
                Err(failure) if exit_code.is_none() || failure.kind != ErrorKind::Unreachable => {
                    return exit_code.filter(|code| *code != 0).map(Some).ok_or(failure);
                }
                _ => return Ok(exit_code),
            };
            let progress = LifecycleUpgradeResponse::decode(answer)?.progress;
            match progress.and_then(|progress| progress.response) {
                Some(Installing::Message(text)) => {
                    let lines = text.lines().filter(|line| !line.trim().is_empty());
                    output.extend(lines.map(str::to_owned));
                }
                Some(Installing::ExitCode(code)) => exit_code = Some(code),
                None => {}
            }
        }
    }
}
