//! Compiles the JSON code of each kind once. A crate reuses the generic functions that one of its dependencies has instantiated,
//! unless it is optimized for speed. Otherwise each crate gets its own copies, which make up a third of the controllers' machine code.

use std::hint::black_box;

use kube::Resource;
use kube::core::{DeserializeGuard, ObjectList, WatchEvent};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{
    EtcdBackup, EtcdRestore, GitSync, KubernetesCluster, Machine, MachineOperation,
    NixosConfiguration,
};

#[used]
static KINDS: [fn(); 8] = [
    kind::<EtcdBackup>,
    kind::<EtcdRestore>,
    kind::<GitSync>,
    kind::<KubernetesCluster>,
    kind::<Machine>,
    kind::<MachineOperation>,
    kind::<NixosConfiguration>,
    kind::<k8s_openapi::api::core::v1::Secret>,
];

fn kind<K: Resource + Clone + Serialize + DeserializeOwned>() {
    black_box([
        serde_json::from_str::<K> as *const (),
        serde_json::from_str::<ObjectList<K>> as _,
        serde_json::from_str::<WatchEvent<K>> as _,
        serde_json::from_str::<ObjectList<DeserializeGuard<K>>> as _,
        serde_json::from_str::<WatchEvent<DeserializeGuard<K>>> as _,
        serde_json::from_value::<K> as _,
        serde_json::to_value::<&K> as _,
        serde_json::to_vec::<K> as _,
    ]);
}
