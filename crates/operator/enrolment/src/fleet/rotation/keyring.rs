//! The keys in the Secret, which is the only stored state of a rotation. No I/O.
//!
//! Besides `ssh-privatekey`, the Secret lists the latest keys under [`FALLBACK_KEYS`], newest first. NICO tries all
//! of them, so it can log in to a host that missed a rotation or that runs an older system again. An annotation marks
//! a rotation as unfinished.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_api::git_sync;
use nico_cluster_plan::plan::configuration::SSH_KEY;
use nico_ssh::{Credentials, FALLBACK_KEYS, KeyError, PublicKey};
use serde_json::{Map, Value, json};

use super::plan::SecretState;

/// Annotation on the Secret of an SSH key whose rotation is unfinished: the fingerprint of the new key.
const IN_PROGRESS: &str = "nico.homystack.com/key-rotation";

/// Field managers that write a Secret once, and therefore never restore the old key.
const MANUAL_MANAGERS: [&str; 4] = ["nico", "kubectl-create", "kubectl-edit", "kubectl-patch"];

/// An SSH key pair.
#[derive(Clone)]
pub(super) struct Key {
    private: String,
    public: PublicKey,
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.public.key_data() == other.public.key_data()
    }
}

impl Key {
    pub(super) fn parse(private: &str) -> Result<Self, KeyError> {
        let credentials = Credentials::default().with_private_key(private)?;
        let public = credentials.public_keys().next();
        Ok(Self {
            public: public.ok_or(KeyError::NotAPrivateKey)?.clone(),
            private: private.to_owned(),
        })
    }

    pub(super) fn generate() -> Self {
        Self::parse(&nico_ssh::generate_key()).expect("a generated key is valid")
    }

    /// Returns the key under `entry` of a Secret, if there is a valid one.
    pub(super) fn in_secret(secret: &Secret, entry: &str) -> Option<Self> {
        let ByteString(bytes) = secret.data.as_ref()?.get(entry)?;
        Self::parse(str::from_utf8(bytes).ok()?).ok()
    }

    /// Returns credentials that offer `keys` in order.
    pub(super) fn credentials(keys: &[&Self]) -> Credentials {
        keys.iter()
            .fold(Credentials::default(), |credentials, key| {
                credentials.with_fallback_key(&key.private)
            })
    }

    pub(super) fn is(&self, public: &PublicKey) -> bool {
        self.public.key_data() == public.key_data()
    }

    /// Returns the public key as in `authorized_keys`, without a comment.
    pub(super) fn public(&self) -> String {
        nico_ssh::encode(&self.public)
    }

    pub(super) fn fingerprint(&self) -> String {
        nico_ssh::fingerprint(&self.public)
    }

    fn value(&self) -> Value {
        json!(ByteString(self.private.clone().into_bytes()))
    }
}

/// The keys of one rotation.
pub(super) struct Keyring {
    pub(super) new: Key,
    /// The keys to revoke, newest first.
    pub(super) old: Vec<Key>,
    /// Whether the Secret already records this rotation.
    pub(super) is_stored: bool,
}

impl Keyring {
    /// Returns the keys of the Secret's unfinished rotation, or else those of a new one. The new key is generated
    /// unless it is `given`. The error is the cause of a refusal.
    pub(super) fn of(secret: &Secret, given: Option<Key>) -> Result<Self, String> {
        let current = Key::in_secret(secret, SSH_KEY)
            .ok_or_else(|| format!("it has no valid private key under {SSH_KEY}"))?;
        let entries = FALLBACK_KEYS.iter();
        let mut keys = Vec::from_iter(entries.filter_map(|entry| Key::in_secret(secret, entry)));
        let unfinished = secret.annotations().get(IN_PROGRESS);
        if keys
            .first()
            .is_some_and(|new| unfinished == Some(&new.fingerprint()))
        {
            let new = keys.remove(0);
            if given.is_some_and(|given| given != new) {
                return Err(format!(
                    "the rotation to the key {} is unfinished; finish it first, without --new-key",
                    new.fingerprint()
                ));
            }
            if current != new && !keys.contains(&current) {
                return Err(format!(
                    "{SSH_KEY} was replaced by a third key during the rotation; put the previous key back, or remove \
                     the annotation {IN_PROGRESS} to start over"
                ));
            }
            return Ok(Self {
                new,
                old: keys,
                is_stored: true,
            });
        }
        if secret.immutable == Some(true) {
            return Err("it is immutable; recreate it without `immutable: true`".to_owned());
        }
        if let Some(owner) = secret
            .owner_references()
            .iter()
            .find(|it| it.controller == Some(true))
        {
            return Err(format!(
                "{} {} would overwrite it; rotate the key manually, as described in docs/guide/credentials.md",
                owner.kind, owner.name
            ));
        }
        let new = match (given, manager(secret)) {
            (Some(given), _) if given == current || keys.contains(&given) => {
                return Err(
                    "the key of --new-key has been used before; create another one".to_owned(),
                );
            }
            (Some(given), _) => given,
            (None, None) => Key::generate(),
            (None, Some(manager)) => {
                return Err(format!(
                    "it is applied from a manifest by {manager}, so you need the new key for that manifest; create \
                     one with `ssh-keygen -t ed25519 -N '' -f FILE`, and pass it with --new-key FILE"
                ));
            }
        };
        // The current key is usually the newest. After a revert in Git it is an older one, and must be kept too.
        let room = FALLBACK_KEYS.len() - 1;
        if !keys.iter().take(room).any(|key| *key == current) {
            keys.insert(0, current);
        }
        keys.truncate(room);
        Ok(Self {
            new,
            old: keys,
            is_stored: false,
        })
    }

    pub(super) fn state(&self, secret: &Secret) -> SecretState {
        match manager(secret) {
            _ if Key::in_secret(secret, SSH_KEY).as_ref() == Some(&self.new) => SecretState::New,
            Some(manager) => SecretState::OldInManifest { manager },
            None => SecretState::Old,
        }
    }

    /// Returns the merge patch that records the rotation. `ssh-privatekey` is not changed yet.
    pub(super) fn start(&self) -> Value {
        let mut keys = [&self.new].into_iter().chain(&self.old);
        let entries =
            FALLBACK_KEYS.map(|entry| (entry.to_owned(), json!(keys.next().map(Key::value))));
        json!({
            "metadata": {"annotations": {IN_PROGRESS: self.new.fingerprint()}},
            "data": Map::from_iter(entries),
        })
    }

    /// Returns the merge patch that makes the new key the one that NICO tries first and installs on new hosts.
    pub(super) fn switch(&self) -> Value {
        json!({"data": {SSH_KEY: self.new.value()}})
    }

    /// Returns the merge patch that ends the rotation.
    pub(super) fn finish() -> Value {
        json!({"metadata": {"annotations": {IN_PROGRESS: null}}})
    }
}

/// Returns the tool that applies the Secret from a manifest, and that would undo a change to its key.
fn manager(secret: &Secret) -> Option<String> {
    if let Some(sync) = git_sync::managed_by(&secret.metadata) {
        return Some(format!("GitSync {sync}"));
    }
    secret.managed_fields().iter().find_map(|entry| {
        let fields = &entry.fields_v1.as_ref()?.0;
        let owns = |map: &str| fields[map].get(format!("f:{SSH_KEY}")).is_some();
        let manager = entry.manager.clone()?;
        let is_manual = MANUAL_MANAGERS.contains(&&*manager);
        (!is_manual && (owns("f:data") || owns("f:stringData"))).then_some(manager)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(key: &Key, manager: &str) -> Secret {
        let fields = json!({"f:data": {"f:ssh-privatekey": {}}});
        let metadata = json!({"managedFields": [{"manager": manager, "fieldsV1": fields}]});
        serde_json::from_value(json!({"metadata": metadata, "data": {SSH_KEY: key.value()}}))
            .unwrap()
    }

    fn patch(secret: &mut Secret, patch: &Value) {
        fn merge(target: &mut Value, patch: &Value) {
            for (name, value) in patch.as_object().unwrap() {
                match value {
                    Value::Object(_) => merge(&mut target[name], value),
                    Value::Null => drop(target.as_object_mut().map(|it| it.remove(name))),
                    _ => target[name] = value.clone(),
                }
            }
        }
        let mut value = json!(secret);
        merge(&mut value, patch);
        *secret = serde_json::from_value(value).unwrap();
    }

    /// Runs a whole rotation, and checks that it would resume with the same keys after each write.
    fn rotate(secret: &mut Secret) -> Key {
        let keyring = Keyring::of(secret, None).unwrap();
        assert!(!keyring.is_stored);
        for (write, state) in [
            (keyring.start(), SecretState::Old),
            (keyring.switch(), SecretState::New),
        ] {
            patch(secret, &write);
            let resumed = Keyring::of(secret, None).unwrap();
            assert!(resumed.is_stored && resumed.new == keyring.new && resumed.old == keyring.old);
            assert_eq!(resumed.state(secret), state);
        }
        patch(secret, &Keyring::finish());
        keyring.new
    }

    #[test]
    fn the_latest_keys_and_the_current_one_are_kept() {
        let mut keys = vec![Key::generate()];
        let mut secret = secret(&keys[0], "nico");
        for _ in 0..4 {
            keys.insert(0, rotate(&mut secret));
        }
        assert!(Keyring::of(&secret, None).unwrap().old == keys[..3]);
        patch(&mut secret, &json!({"data": {SSH_KEY: keys[4].value()}}));
        let reverted = Keyring::of(&secret, None).unwrap().old;
        assert!(reverted == [keys[4].clone(), keys[0].clone(), keys[1].clone()]);
    }

    #[test]
    fn a_secret_from_a_manifest_needs_a_key_from_the_user() {
        let (old, new) = (Key::generate(), Key::generate());
        let mut secret = secret(&old, "kustomize-controller");
        let refusal = |secret: &Secret, given| Keyring::of(secret, given).err().unwrap();
        assert!(refusal(&secret, None).contains("--new-key FILE"));
        assert!(refusal(&secret, Some(old)).contains("used before"));
        let keyring = Keyring::of(&secret, Some(new.clone())).unwrap();
        patch(&mut secret, &keyring.start());
        assert!(matches!(
            keyring.state(&secret),
            SecretState::OldInManifest { .. }
        ));
        assert!(refusal(&secret, Some(Key::generate())).contains("is unfinished"));
        assert!(Keyring::of(&secret, Some(new)).unwrap().is_stored);
        patch(
            &mut secret,
            &json!({"data": {SSH_KEY: Key::generate().value()}}),
        );
        assert!(refusal(&secret, None).contains("a third key"));
    }
}
