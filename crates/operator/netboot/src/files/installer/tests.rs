use futures::TryStreamExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

const RUN: &str =
    "#!/bin/sh\ninit=\"/nix/store/a/init\"\nkernelParams=\"root=fstab 'console=ttyS0,115200'\"\n";

/// An initrd of several chunks.
fn initrd() -> Vec<u8> {
    (0..100_000_u32).map(|it| (it % 251) as u8).collect()
}

fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, *content).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap()
}

fn published() -> Vec<u8> {
    archive(&[
        ("kexec/run", RUN.as_bytes()),
        ("kexec/bzImage", b"kernel"),
        ("kexec/initrd", &initrd()),
    ])
}

/// Returns the URL of a server that gives each response once.
async fn serve(responses: Vec<Vec<u8>>) -> Source {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!(
        "http://{}/installer.tar.gz?secret",
        listener.local_addr().unwrap()
    );
    tokio::spawn(async move {
        for response in responses {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            stream.write_all(&response).await.unwrap();
        }
    });
    Source::url(url, None)
}

fn response(header: &str, body: &[u8]) -> Vec<u8> {
    [
        format!("HTTP/1.1 200 OK\r\n{header}\r\n\r\n").as_bytes(),
        body,
    ]
    .concat()
}

async fn content(blob: &Blob) -> Vec<u8> {
    blob.stream()
        .try_collect::<Vec<_>>()
        .await
        .unwrap()
        .concat()
}

#[tokio::test]
async fn a_truncated_download_is_never_used_and_a_complete_one_is_kept() {
    let (whole, directory) = (published(), tempfile::tempdir().unwrap());
    let (length, open_ended) = (
        format!("Content-Length: {}", whole.len()),
        "Connection: close",
    );
    let mut flipped = whole.clone();
    flipped[whole.len() - 6] ^= 1;
    let failures = [
        (response(&length, &whole[..200]), "cut off after 200 bytes"),
        (response(open_ended, &whole[..whole.len() / 2]), "truncated"),
        (response(open_ended, &whole[..whole.len() - 1]), "truncated"),
        (response(open_ended, &flipped), "truncated"),
        (response(open_ended, b"<html>"), "not a .tar.gz archive"),
        (
            response(open_ended, &archive(&[("kexec/bzImage", b"")])),
            "no file kexec/initrd",
        ),
        (b"HTTP/1.1 404 Not Found\r\n\r\n".to_vec(), "404"),
    ];
    let responses = failures.iter().map(|it| it.0.clone());
    let source = serve(responses.chain([response(&length, &whole)]).collect()).await;
    let load = || Installer::load(source.clone(), directory.path().join("x86_64"));
    for (_, expected) in failures {
        let error = load().await.unwrap_err().to_string();
        assert!(
            error.contains(expected) && !error.contains("secret"),
            "{error}"
        );
    }
    load().await.unwrap();
    // The server has no response left.
    let installer = load().await.unwrap();
    directory.close().unwrap();
    assert_eq!(
        installer.command_line,
        "init=/nix/store/a/init root=fstab console=ttyS0,115200"
    );
    assert_eq!(content(&installer.kernel).await, b"kernel");
    assert_eq!(content(&installer.initrd).await, initrd());
}

#[tokio::test]
async fn a_damaged_cache_is_unpacked_again_and_a_wrong_hash_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (file, cache) = (
        directory.path().join("installer.tar.gz"),
        directory.path().join("cache"),
    );
    fs::write(&file, published()).unwrap();
    let location = file.to_str().unwrap().to_owned();
    let load = |sha256| Installer::load(Source::url(location.clone(), sha256), cache.clone());
    assert!(
        load(Some("00"))
            .await
            .unwrap_err()
            .to_string()
            .contains("instead of 00")
    );
    load(None).await.unwrap();
    fs::write(cache.join("complete/initrd"), "half").unwrap();
    assert_eq!(content(&load(None).await.unwrap().initrd).await, initrd());
}
