use super::*;
use k8s_openapi::ByteString;
use nico_runtime::category::{Categorized, Category};

fn secret_file(key: Option<&str>) -> AdditionalFile {
    AdditionalFile {
        path: "join-token".to_owned(),
        value_type: ValueType::SecretRef,
        secret_ref: Some(SecretKeyReference {
            name: "join".to_owned(),
            key: key.map(str::to_owned),
        }),
        ..AdditionalFile::default()
    }
}

fn inline(path: &str, text: &str) -> AdditionalFile {
    AdditionalFile {
        path: path.to_owned(),
        inline: Some(text.to_owned()),
        ..AdditionalFile::default()
    }
}

fn secret(pairs: &[(&str, &str)]) -> Secret {
    let data = pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), ByteString(value.as_bytes().to_vec())));
    Secret {
        data: Some(data.collect()),
        ..Secret::default()
    }
}

fn gathered(
    specs: &[AdditionalFile],
    secret: Option<Secret>,
    missing: Missing,
) -> Result<Files, FileError> {
    validate(specs)?;
    let secrets = BTreeMap::from([("join".to_owned(), secret)]);
    assemble("default", specs, &secrets, &Machine::default(), missing)
}

#[test]
fn a_missing_secret_or_key_is_an_error_that_names_it() {
    let file = [secret_file(Some("token"))];
    let error = gathered(&file, None, Missing::Fail).unwrap_err();
    assert_eq!(
        error.to_string(),
        "Secret default/join does not exist; the additional file \"join-token\" needs it"
    );
    let other = secret(&[("tokn", "x")]);
    let error = gathered(&file, Some(other), Missing::Fail).unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot read key \"token\" of Secret default/join for the additional file \
         \"join-token\": the Secret has the keys \"tokn\""
    );
    assert_eq!(error.category(), Category::Waiting);
}

#[test]
fn the_key_may_be_omitted_only_if_the_secret_has_exactly_one() {
    let file = [secret_file(None)];
    let one = secret(&[("any", "value")]);
    let files = gathered(&file, Some(one), Missing::Fail).unwrap();
    assert_eq!(files.host[0].content, b"value");
    let two = secret(&[("a", "1"), ("b", "2")]);
    let error = gathered(&file, Some(two), Missing::Fail).unwrap_err();
    assert!(error.to_string().contains("\"a\", \"b\""), "{error}");
}

fn in_store() -> AdditionalFile {
    AdditionalFile {
        unsafe_in_nix_store: true,
        ..secret_file(None)
    }
}

#[test]
fn a_withheld_secret_goes_nowhere_and_is_hashed_as_a_file_of_the_flake() {
    let gather = |file: AdditionalFile| {
        let specs = [inline("z", "1"), file, inline("a", "2"), for_host("b", "3")];
        let token = secret(&[("token", "value")]);
        let mut files = gathered(&specs, Some(token), Missing::Fail).unwrap();
        files.withhold(&specs);
        files
    };
    let (withheld, exposed) = (gather(secret_file(None)), gather(in_store()));
    assert_eq!((withheld.files.len(), exposed.files.len()), (2, 3));
    assert_eq!(withheld.host_paths(), ["b"]);
    assert_eq!(withheld.hash(), exposed.hash());
}

#[test]
fn a_removal_omits_files_whose_secrets_are_missing() {
    let specs = [in_store(), inline("kept", "text")];
    let files = gathered(&specs, None, Missing::Omit).unwrap();
    assert_eq!(files.files.len(), 1);
}

fn for_host(path: &str, text: &str) -> AdditionalFile {
    AdditionalFile {
        deliver: Delivery::Host,
        ..inline(path, text)
    }
}

#[test]
fn a_host_file_is_owned_by_root_by_default() {
    let mut owned = for_host("b", "2");
    owned.owner = Some("k3s:k3s".to_owned());
    owned.mode = Some("640".to_owned());
    let specs = [owned, for_host("a", "1"), inline("a", "flake")];
    let files = gathered(&specs, None, Missing::Fail).unwrap();
    assert_eq!(files.files.len(), 1);
    assert_eq!(files.host_paths(), ["a", "b"]);
    let shown: Vec<String> = files.host.iter().map(|file| format!("{file:?}")).collect();
    assert_eq!(
        shown,
        [
            "HostFile(\"a\", 0400 root:root, 1 bytes)",
            "HostFile(\"b\", 640 k3s:k3s, 1 bytes)"
        ]
    );
    let left = gathered(&specs, None, Missing::Omit).unwrap();
    assert_eq!(left.host, []);
}

#[test]
fn invalid_file_specs_are_rejected() {
    let mut owned = inline("file", "text");
    owned.owner = Some("root".to_owned());
    let twice = [for_host("a", "1"), for_host("a", "2")];
    let nested = [for_host("a/b", "1"), for_host("a", "2")];
    for (specs, expected) in [
        (&[owned][..], "has a mode or an owner"),
        (&twice[..], "is listed twice"),
        (&nested[..], "is also the parent directory of another file"),
        (&[for_host("a\nb", "1")][..], "line break"),
    ] {
        let error = gathered(specs, None, Missing::Fail).unwrap_err();
        assert_eq!(error.category(), Category::InvalidInput);
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn the_hash_covers_every_field_of_a_host_file() {
    let hash = |spec: AdditionalFile| gathered(&[spec], None, Missing::Fail).unwrap().hash();
    let mut others = vec![for_host("a", "2"), for_host("b", "1"), inline("a", "1")];
    for change in [
        |file: &mut AdditionalFile| file.mode = Some("0440".to_owned()),
        |file: &mut AdditionalFile| file.owner = Some("k3s".to_owned()),
    ] {
        let mut file = for_host("a", "1");
        change(&mut file);
        others.push(file);
    }
    for other in others {
        assert_ne!(hash(for_host("a", "1")), hash(other.clone()), "{other:?}");
    }
}

#[test]
fn the_hash_depends_on_paths_and_contents_but_not_on_order() {
    let hash = |specs: &[AdditionalFile]| gathered(specs, None, Missing::Fail).unwrap().hash();
    let one = hash(&[inline("a", "1"), inline("b", "2")]);
    assert_eq!(one, hash(&[inline("b", "2"), inline("a", "1")]));
    assert_ne!(one, hash(&[inline("a", "1"), inline("b", "3")]));
    assert_ne!(one, hash(&[inline("a", "1"), inline("c", "2")]));
}

#[test]
fn contents_of_secrets_are_redacted_and_not_shown() {
    let token = secret(&[("token", "abcdef.0123456789abcdef")]);
    let files = gathered(&[secret_file(Some("token"))], Some(token), Missing::Fail).unwrap();
    let redacted = files
        .redactor
        .redact("token abcdef.0123456789abcdef refused");
    assert_eq!(redacted, "token [redacted] refused");
    assert!(!format!("{files:?}").contains("abcdef"));
}
