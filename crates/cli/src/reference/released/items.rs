//! The public items that releases had at their crate roots. This file does not compile if one is lost.
#![allow(deprecated, unused_imports, reason = "the imports are the check")]

use crate::{kaput_not as _, nico as _};
use nico_api::{
    JumpHost as _, KubernetesCluster as _, KubernetesClusterSpec as _,
    KubernetesClusterStatus as _, Machine as _, MachineSpec as _, MachineStatus as _,
    NixosConfiguration as _, NixosConfigurationSpec as _, NixosConfigurationStatus as _,
    condition as _, crds as _, kubernetes_cluster as _, labels as _, machine as _, names as _,
    nixos_configuration as _, operator as _, reason as _, references as _,
};
use nico_apiserver::{
    Administrator as _, Authorization as _, Builder as _, Cause as _, CertificateError as _,
    Details as _, History as _, OWN_NAME as _, Server as _, SigningKeyError as _, StartError as _,
    Status as _, TokenFileError as _, apply as _, faults as _, fuzzing as _, patch as _,
    schema as _, storage as _,
};
use nico_apiserver_apply::{
    ApplyError as _, ApplyRequest as _, Conflict as _, TypeInfo as _, UpdateRequest as _,
    apply as _, patch as _, track_scale as _, track_update as _,
};
use nico_apiserver_schema::{
    Cause as _, CauseReason as _, Expected as _, Judgement as _, ListKey as _, ListType as _,
    MergeType as _, PatchStrategy as _, Schema as _, UndeclaredFields as _, is_duration as _,
    is_recognized_format as _,
};
use nico_apiserver_storage::{
    Change as _, Changes as _, ConnectError as _, Durable as _, Etcd as _, EtcdOptions as _,
    Expected as _, Memory as _, OpenError as _, Page as _, Revision as _, Storage as _,
    StorageError as _, Stored as _,
};
use nico_apps::{
    AppName as _, Change as _, Encrypt as _, Error as _, Exposure as _, Folder as _, Ingress as _,
    JOURNAL as _, Plan as _, Request as _, Review as _, Secret as _, SecretKind as _, Survey as _,
    chart_address as _, fetch as _,
};
use nico_chart_registry::{
    Chart as _, ChartError as _, Client as _, Constraint as _, Error as _, Listed as _,
    Options as _, Source as _, Version as _, VersionError as _, documents as _, merge as _,
    values as _,
};
use nico_charts::{
    Error as _, Failure as _, Finding as _, Judged as _, Kubernetes as _, Place as _, Report as _,
    Survey as _, Target as _, Topic as _, Unjudged as _, UnknownApp as _, Validation as _,
    Violation as _, WriteError as _,
};
use nico_cluster_plan::{
    action as _, contact as _, fixtures as _, kubeconfig as _, naming as _, observed as _,
    plan as _, role as _, secrets as _,
};
use nico_cluster_template::{
    Error as _, Generation as _, Initialised as _, Mistake as _, State as _, configure as _,
    init as _, survey as _,
};
use nico_clusters::{
    Metrics as _, RunError as _, Settings as _, action as _, controller as _, execute as _,
    kubeconfig as _, metrics as _, naming as _, observe as _, observed as _, plan as _,
    reconcile as _, report as _, role as _, run as _, run_with as _, settings as _, source as _,
    transitions as _, workload as _,
};
use nico_drain::{DrainedPod as _, Policy as _, Remaining as _, pods as _, rules as _};
use nico_enrolment::{
    Destination as _, Error as _, Fleet as _, KEY_SECRET as _, edits as _, init as _,
    kubeconfig as _, manifests as _, preflight as _,
};
use nico_flux_bootstrap::{
    CHART_VERSION as _, Error as _, Installation as _, Mirror as _, Options as _, Outcome as _,
    Settings as _, Target as _, Tell as _, charts as _, cluster as _, pending_charts as _,
    pending_ready as _, pending_secrets as _, ready as _, secrets as _,
};
use nico_git::{
    CommitId as _, Credentials as _, CredentialsError as _, Git as _, GitError as _, GitUrl as _,
    LargeFileError as _, Memory as _, ServerAccess as _, resolve as _, test_server as _,
};
use nico_gitops::{
    Config as _, Finding as _, Repository as _, Settings as _, Severity as _, baseline as _,
    build as _, catalogue as _, check as _, config as _, diff as _, disk as _, duration as _,
    finding as _, fuzzing as _, git as _, graph as _, kustomize as _, load as _, presets as _,
    render as _, report as _, rules as _, schema as _, secrecy as _, settings as _, source as _,
    words as _, yaml as _,
};
use nico_health::{
    collect as _, detect as _, diagnose as _, facts as _, flux as _, index as _, issue as _,
    needs as _, ongoing as _, report as _, thresholds as _, world as _,
};
use nico_machines::{
    Error as _, Metrics as _, Settings as _, check_tools as _, configuration as _,
    look_at_nix_version as _, machine as _, metric_descriptions as _, run as _,
};
use nico_mesh::{
    Error as _, Mesh as _, MeshError as _, Metrics as _, Parts as _, Removed as _, Settings as _,
    Share as _, controller as _, describe as _, execute as _, metric_descriptions as _, names as _,
    netmaker as _, node_note as _, nodes as _, observe as _, ownership as _, plan as _,
    records as _, run as _, withheld_note as _,
};
use nico_objects::{
    Cause as _, Kind as _, addresses as _, admission as _, autoscaling as _, certificates as _,
    cidr as _, claims as _, conditions as _, container_hooks as _, container_mounts as _,
    container_variables as _, containers as _, core_kinds as _, definitions as _,
    downward_api as _, endpoints as _, events as _, field_managers as _, finalizers as _,
    flow_control as _, images as _, ingress_classes as _, job_rules as _, job_status as _,
    job_successes as _, kinds as _, labels as _, limits as _, names as _, network_policies as _,
    networking as _, nodes as _, pod_annotations as _, pod_defaults as _, pod_dns as _,
    pod_failures as _, pod_parts as _, pod_placement as _, pod_resize as _, pod_systems as _,
    pod_topology as _, pod_volumes as _, pods as _, problems as _, quantity as _, quotas as _,
    rbac as _, references as _, resource_claims as _, runtime_classes as _, scaling as _,
    schedule as _, security_contexts as _, security_profiles as _, selectors as _,
    service_ports as _, service_types as _, services as _, status_rules as _, storage as _,
    storage_classes as _, values as _, volume_defaults as _, volume_drivers as _,
    volume_sources as _, webhook_clients as _, webhook_rules as _, workload_rules as _,
    workloads as _, zero_values as _,
};
use nico_runtime::{
    backoff as _, category as _, causes as _, context as _, events as _, files as _,
    finalizers as _, leader as _, metrics as _, other_leaders as _, paging as _, process as _,
    proxy as _, server as _, shutdown as _, status as _, telemetry as _, unreadable as _,
};
use nico_sandbox::{
    CommandError as _, DemoError as _, DemoOptions as _, EtcdError as _, EtcdOptions as _,
    FIVE_HOSTS as _, K3sError as _, KubeletError as _, KubeletOptions as _, Peer as _, Role as _,
    Sandbox as _, SandboxError as _, UpOptions as _, clean as _, demo as _, etcd as _, flake as _,
    flux as _, host as _, k3s as _, kubectl as _, kubelet as _, manifests as _, netmaker as _,
    network as _, proof as _, registry as _, stack as _, state as _, talos as _, tools as _,
    up as _,
};
use nico_server::{
    BACKUP_PATH as _, Backup as _, DataFolder as _, Error as _, Options as _, Server as _,
    hold as _, login as _,
};
use nico_sops::{
    Decrypted as _, Error as _, Identity as _, KeyKind as _, Keys as _, Recipient as _,
    Recipients as _, Rules as _, decrypt as _, documents as _, is_encrypted as _, open as _,
    recipients as _,
};
use nico_ssh::{
    Access as _, AccessError as _, Agent as _, AgentError as _, Bridge as _, BridgeError as _,
    ConnectError as _, Credentials as _, Deadlines as _, HostKeys as _, Input as _,
    JumpHostError as _, KNOWN_HOSTS_SECRET as _, KeyError as _, Line as _, MAX_OUTPUT_BYTES as _,
    Output as _, Phase as _, Pinning as _, Proof as _, PublicKey as _, RunError as _, Session as _,
    Target as _, Terminal as _, connect as _, dial as _, encode as _, fingerprint as _,
    generate_key as _, quote as _, test_server as _,
};
use nico_talos::{
    bootstrap as _, execute as _, kubernetes as _, machine as _, observe as _, report as _,
    runner as _,
};
use nico_talos_api::{
    Address as _, AddressError as _, Applied as _, ApplyMode as _, Client as _, Context as _,
    Credentials as _, CredentialsError as _, Dialer as _, Dialled as _, Error as _, ErrorKind as _,
    Event as _, Fingerprint as _, FingerprintError as _, ImageNamespace as _, Node as _, PORT as _,
    Proxy as _, ProxyError as _, RebootMode as _, SequenceFailure as _, Service as _,
    TalosconfigError as _, Version as _, default_talosconfig as _, discover as _,
    issue_talosconfig as _, messages as _, resources as _,
};
use nico_talos_config::{
    CertificateAuthority as _, Cni as _, Component as _, Configuration as _, Difference as _,
    Effect as _, Error as _, Input as _, InstallDisk as _, Installer as _, InstallerError as _,
    Origin as _, Patch as _, PreRelease as _, Role as _, Schematic as _, Secrets as _, Series as _,
    Version as _, VersionError as _, compare as _, compatibility as _, generate as _,
    reboot_reasons as _, redact as _, yaml as _,
};
use nico_talos_plan::{
    Action as _, Call as _, Cluster as _, Goal as _, Next as _, Note as _, Outcome as _,
    Patience as _, Plan as _, Request as _, Run as _, Stop as _, action as _, bootstrap as _,
    cluster as _, gate as _, note as _, preview as _, refusals as _, removals as _, request as _,
    run as _,
};
use nico_talos_repository::{
    Disk as _, Encrypting as _, Encryption as _, Error as _, Keys as _, Node as _, PrivateKey as _,
    Repository as _, ServiceAccountKey as _, Tool as _, generate_secrets as _, sops as _,
};
use nico_terminal::{age as _, text as _, tree as _};
use nico_testbed::{
    ASSETS as _, ControlPlane as _, TestbedError as _, eventually as _, manual as _, poll as _,
    within as _,
};
use nico_yaml::{
    Comment as _, Error as _, Node as _, Origin as _, Style as _, Value as _, comments as _,
    decode as _, encode_like as _, read as _, scalar as _, without_comments as _, write as _,
    write_flow as _, write_indented as _,
};
