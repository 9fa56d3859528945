//! Where the backups of one cluster are kept: a directory, or an S3 bucket.
//!
//! `NAMESPACE/CLUSTER/NAME.tar.age` is a backup. `NAME.json` beside it is its record, which has no secrets and is
//! written last. The storage is the truth: an EtcdBackup that is deleted comes back from its record.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt;
use kube::Client;
use nico_api::etcd_backup::{S3, Storage};
use nico_api::{EtcdBackupSpec, EtcdBackupStatus};
use object_store::aws::AmazonS3Builder;
use object_store::buffered::BufWriter;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ClientOptions, ObjectStore, ObjectStoreExt, RetryConfig};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

use crate::environment::{Directory, Environment, secret, text_of};
use crate::error::Error;

const BACKUP: &str = ".tar.age";
const RECORD: &str = ".json";

const MAX_RECORD_BYTES: u64 = 1 << 16;

/// The capacity of the pipes between tasks and threads.
pub(crate) const PIPE_BYTES: usize = 1 << 18;

/// The parts of 10 MiB that are uploaded at once. They are most of the memory that a backup needs.
const PARTS: usize = 2;

/// An EtcdBackup as it is stored.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) spec: EtcdBackupSpec,
    pub(crate) status: EtcdBackupStatus,
}

/// The backups of one cluster.
pub(crate) struct Repository {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    /// The path or the URL of the store, for users.
    root: String,
    directory: Option<PathBuf>,
    is_durable: bool,
}

impl Repository {
    pub(crate) async fn open(
        environment: &Environment,
        namespace: &str,
        cluster: &str,
        storage: &Storage,
    ) -> Result<Self, Error> {
        match (&storage.s3, &environment.directory) {
            (Some(s3), _) => {
                Self::open_bucket(&environment.context.client, namespace, cluster, s3).await
            }
            (None, Directory::Durable(directory)) => {
                Self::in_directory(directory, namespace, cluster)
            }
            (None, Directory::Cache(directory)) => Ok(Self {
                is_durable: false,
                ..Self::in_directory(directory, namespace, cluster)?
            }),
        }
    }

    pub(crate) async fn open_bucket(
        client: &Client,
        namespace: &str,
        cluster: &str,
        s3: &S3,
    ) -> Result<Self, Error> {
        let name = &s3.credentials_ref.name;
        let secret = secret(client, namespace, name).await?;
        let read = |key| {
            text_of(&secret, key)
                .ok_or_else(|| Error::Failed(format!("Secret {name} has no key {key}")))
        };
        let credentials = [read("AWS_ACCESS_KEY_ID")?, read("AWS_SECRET_ACCESS_KEY")?];
        Self::in_bucket(s3, credentials, namespace, cluster)
    }

    fn in_directory(
        directory: &std::path::Path,
        namespace: &str,
        cluster: &str,
    ) -> Result<Self, Error> {
        let root = directory.display().to_string();
        let created = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory);
        created.map_err(cannot(format!("create {root}")))?;
        let store =
            LocalFileSystem::new_with_prefix(directory).map_err(cannot(format!("open {root}")))?;
        let prefix = Path::from_iter([namespace, cluster]);
        Ok(Self {
            directory: store.path_to_filesystem(&prefix).ok(),
            store: Arc::new(store.with_fsync(true)),
            prefix,
            root,
            is_durable: true,
        })
    }

    pub(crate) fn in_bucket(
        s3: &S3,
        [id, key]: [String; 2],
        namespace: &str,
        cluster: &str,
    ) -> Result<Self, Error> {
        // The HTTP client needs a default provider, which may have been installed already.
        let _ = nico_tls::provider().install_default();
        // A large download may take any time, as long as it makes progress.
        let options = ClientOptions::new()
            .with_allow_http(true)
            .with_timeout_disabled();
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&s3.bucket)
            .with_region(s3.region.as_deref().unwrap_or("us-east-1"))
            .with_access_key_id(id)
            .with_secret_access_key(key)
            .with_disable_bulk_delete(true)
            .with_client_options(options.with_read_timeout(Duration::from_mins(2)))
            .with_retry(RetryConfig {
                max_retries: 4,
                ..RetryConfig::default()
            });
        if let Some(endpoint) = &s3.endpoint {
            builder = builder.with_endpoint(endpoint.trim_end_matches('/'));
        }
        let root = format!("s3://{}", s3.bucket);
        let directories = s3.prefix.iter().flat_map(|it| it.split('/'));
        Ok(Self {
            store: Arc::new(builder.build().map_err(cannot(format!("open {root}")))?),
            prefix: Path::from_iter(directories.chain([namespace, cluster])),
            root,
            directory: None,
            is_durable: true,
        })
    }

    fn path(&self, name: &str, suffix: &str) -> Path {
        Path::from_iter(
            self.prefix
                .parts()
                .chain([format!("{name}{suffix}").into()]),
        )
    }

    /// The path or the URL of a backup.
    pub(crate) fn location(&self, name: &str) -> String {
        format!("{}/{}", self.root, self.path(name, BACKUP))
    }

    /// Whether the files outlast the operator.
    pub(crate) fn is_durable(&self) -> bool {
        self.is_durable
    }

    /// The value of a backup's `status.location`.
    pub(crate) fn durable_location(&self, name: &str) -> Option<String> {
        self.is_durable.then(|| self.location(name))
    }

    /// The cluster's directory; `None` for a bucket.
    pub(crate) fn directory(&self) -> Option<&std::path::Path> {
        self.directory.as_deref()
    }

    /// Returns the SHA-256 of a backup, in hexadecimal.
    pub(crate) async fn sha256(&self, name: &str) -> Result<String, Error> {
        self.read(name, |file| {
            let (mut hash, mut buffer) = (Sha256::new(), vec![0; PIPE_BYTES]);
            while let count @ 1.. = file.read(&mut buffer)? {
                hash.update(&buffer[..count]);
            }
            Ok(hex::encode(hash.finalize()))
        })
        .await
    }

    /// Stores what `produce` writes on a thread of its own. The file appears only if both succeed. Returns the result
    /// of `produce`, and the size. An error of the storage is the outer one.
    pub(crate) async fn write<T: Send + 'static>(
        &self,
        name: &str,
        produce: impl FnOnce(&mut dyn Write) -> io::Result<T> + Send + 'static,
    ) -> Result<io::Result<(T, u64)>, Error> {
        self.delete_partial_files();
        let mut upload =
            BufWriter::new(self.store.clone(), self.path(name, BACKUP)).with_max_concurrency(PARTS);
        let (writer, reader) = tokio::io::duplex(PIPE_BYTES);
        let produced = spawn_blocking(move || produce(&mut SyncIoBridge::new(writer)));
        let copied = tokio::io::copy_buf(
            &mut tokio::io::BufReader::with_capacity(PIPE_BYTES, reader),
            &mut upload,
        )
        .await;
        let produced = produced.await.unwrap_or_else(|panic| Err(panic.into()));
        let stored = match (copied, produced) {
            (Ok(size), Ok(result)) => upload.shutdown().await.map(|()| Ok((result, size))),
            (Ok(_), Err(error)) => Ok(Err(error)),
            (Err(error), _) => Err(error),
        };
        if !matches!(stored, Ok(Ok(_))) {
            // A server that has failed keeps the parts until its lifecycle rule deletes them.
            let _ = upload.abort().await;
            self.delete_partial_files();
        }
        stored.map_err(cannot(format!("write {}", self.location(name))))
    }

    /// Deletes the files `NAME#1` of uploads that were interrupted. The caller has the cluster's lock.
    fn delete_partial_files(&self) {
        let entries = self
            .directory
            .iter()
            .flat_map(fs::read_dir)
            .flatten()
            .flatten();
        for partial in entries.filter(|it| it.file_name().to_string_lossy().contains(".tar.age#")) {
            let _ = fs::remove_file(partial.path());
        }
    }

    /// Passes a backup to `consume`, on a thread of its own.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        name: &str,
        consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let task = format!("read {}", self.location(name));
        let file = match self.store.get(&self.path(name, BACKUP)).await {
            Err(object_store::Error::NotFound { .. }) => {
                return Err(Error::Failed(format!("cannot {task}: it does not exist")));
            }
            file => file.map_err(cannot(&task))?,
        };
        let mut reader = SyncIoBridge::new(StreamReader::new(file.into_stream()));
        let consumed = spawn_blocking(move || consume(&mut reader)).await;
        consumed
            .unwrap_or_else(|panic| Err(panic.into()))
            .map_err(cannot(task))
    }

    pub(crate) async fn put_record(&self, name: &str, record: &Record) -> Result<(), Error> {
        let text = serde_json::to_vec_pretty(record).map_err(cannot("encode the record"))?;
        let stored = self.store.put(&self.path(name, RECORD), text.into()).await;
        stored.map(drop).map_err(cannot(format!(
            "write the record of {}",
            self.location(name)
        )))
    }

    pub(crate) async fn record(&self, name: &str) -> Result<Option<Record>, Error> {
        let task = format!("read the record of {}", self.location(name));
        let file = match self.store.get(&self.path(name, RECORD)).await {
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            file => file.map_err(cannot(&task))?,
        };
        if file.meta.size > MAX_RECORD_BYTES {
            return Err(Error::Failed(format!(
                "cannot {task}: it has more than {MAX_RECORD_BYTES} bytes"
            )));
        }
        let text = file.bytes().await.map_err(cannot(&task))?;
        serde_json::from_slice(&text).map_err(cannot(task))
    }

    async fn paths(&self) -> Result<Vec<Path>, Error> {
        let files: Result<Vec<_>, _> = self.store.list(Some(&self.prefix)).try_collect().await;
        let files = files.map_err(cannot(format!("list {}/{}", self.root, self.prefix)))?;
        Ok(files.into_iter().map(|it| it.location).collect())
    }

    /// Stores the file whose name is `series` followed by `end`, and keeps the last `keep` files of the series by name.
    pub(crate) async fn put_in_series(
        &self,
        series: &str,
        end: &str,
        content: Vec<u8>,
        keep: usize,
    ) -> Result<(), Error> {
        let path = self.path(series, end);
        let stored = self.store.put(&path, content.into()).await;
        stored.map_err(cannot(format!("write {}/{path}", self.root)))?;
        let mut paths = self.paths().await?;
        paths.retain(|it| it.filename().is_some_and(|it| it.starts_with(series)));
        paths.sort();
        for old in paths.iter().rev().skip(keep) {
            let deleted = self.store.delete(old).await;
            deleted.map_err(cannot(format!("delete {}/{old}", self.root)))?;
        }
        Ok(())
    }

    /// Reads the file that was written last of those whose names begin with `series`.
    pub(crate) async fn newest_of(&self, series: &str) -> Result<Vec<u8>, Error> {
        let place = format!("{}/{}", self.root, self.prefix);
        let files: Result<Vec<_>, _> = self.store.list(Some(&self.prefix)).try_collect().await;
        let mut files = files.map_err(cannot(format!("list {place}")))?;
        files.retain(|it| {
            it.location
                .filename()
                .is_some_and(|name| name.starts_with(series))
        });
        let newest = files.iter().max_by_key(|it| it.last_modified);
        let newest =
            newest.ok_or_else(|| Error::Failed(format!("{place} has no file {series}*")))?;
        let content = async { self.store.get(&newest.location).await?.bytes().await };
        Ok(content
            .await
            .map_err(cannot(format!("read {place}")))?
            .into())
    }

    /// Returns the names of the backups that have both of their files.
    pub(crate) async fn names(&self) -> Result<BTreeSet<String>, Error> {
        let paths = self.paths().await?;
        Ok(complete(paths.iter().filter_map(Path::filename)))
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        for suffix in [BACKUP, RECORD] {
            match self.store.delete(&self.path(name, suffix)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => {
                    return Err(cannot(format!("delete {}", self.location(name)))(error));
                }
            }
        }
        Ok(())
    }
}

/// The files of a backup, in the order in which they have to be written.
pub(crate) fn files(name: &str) -> [String; 2] {
    [BACKUP, RECORD].map(|suffix| format!("{name}{suffix}"))
}

/// Returns the names of the backups that have both of their files among these.
pub(crate) fn complete<'a>(files: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    let files = BTreeSet::from_iter(files);
    let names = files.iter().filter_map(|it| it.strip_suffix(RECORD));
    let has_backup = |name: &&str| files.contains(&*format!("{name}{BACKUP}"));
    names.filter(has_backup).map(str::to_owned).collect()
}

/// Like [`Error::cannot`], with only the innermost cause. The others repeat the URL and count the retries.
fn cannot<E: std::error::Error + 'static>(task: impl Into<String>) -> impl FnOnce(E) -> Error {
    move |error| {
        let causes =
            std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
        let cause = causes.last().map_or_default(ToString::to_string);
        let advice = match cause.contains("AuthorizationHeaderMalformed") {
            true => "; set `backup.s3.region` to the region of the server",
            false => "",
        };
        Error::Failed(format!(
            "cannot {}: {}{advice}",
            task.into(),
            without_xml(&cause)
        ))
    }
}

/// Replaces the XML document in a server's refusal with its message.
fn without_xml(cause: &str) -> String {
    let parts = cause.split_once('<').and_then(|(status, document)| {
        let (message, _) = document.split_once("<Message>")?.1.split_once('<')?;
        Some([status, message.trim_end_matches('.')].concat())
    });
    parts.unwrap_or_else(|| cause.to_owned())
}

#[cfg(test)]
mod tests;
