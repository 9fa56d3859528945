//! The certificates and keys to which a kubeconfig refers by path.
//!
//! A path is only a name here: the content comes from the machine, never from the operator's disk.

use kube::config::Kubeconfig;

/// The start of a line that the machine appends to the document for each file.
const MARKER: &str = "#nico-file ";

/// Embeds the files that follow the document in `text`, as `kubectl config view --flatten` does.
/// Embedded data takes precedence. A reference to a file that the machine did not send remains.
pub(super) fn embed(document: &mut Kubeconfig, text: &str) {
    let content = |path: &mut Option<String>| {
        let mut files = text.lines().filter_map(|line| {
            let (content, path) = line.strip_prefix(MARKER)?.split_once(' ')?;
            Some((path, content))
        });
        let (_, content) = files.find(|(sent, _)| Some(*sent) == path.as_deref())?;
        *path = None;
        Some(content.to_owned())
    };
    let fill = |data: &mut Option<String>, path: &mut Option<String>| {
        *data = data.take().filter(|it| !it.is_empty()).or(content(path));
    };
    for cluster in document
        .clusters
        .iter_mut()
        .filter_map(|it| it.cluster.as_mut())
    {
        fill(
            &mut cluster.certificate_authority_data,
            &mut cluster.certificate_authority,
        );
    }
    for user in document
        .auth_infos
        .iter_mut()
        .filter_map(|it| it.auth_info.as_mut())
    {
        fill(
            &mut user.client_certificate_data,
            &mut user.client_certificate,
        );
        let key = content(&mut user.client_key);
        user.client_key_data = user.client_key_data.take().or(key.map(Into::into));
    }
}
