# shellcheck shell=sh disable=SC2154
# Reports a host's progress in a restore, and whatever would make one fail. Follows inspect.sh and fence.sh.

snapshot_tool() {
  command -v etcdutl || echo etcdctl
}

# Controllers trust their caches unless the revision moves past all that they have seen.
can_raise_revision() {
  [ "$distribution" = kubeadm ] && "$(snapshot_tool)" snapshot restore --help 2>&1 | grep -q -e --bump-revision
}

# Prints the reasons why the host cannot become the only member of etcd.
recovery_problem() {
  for tool in cmp curl flock journalctl systemctl tar; do
    command -v "$tool" >/dev/null || echo "$tool is not installed"
  done
  case $distribution in
  k3s | rke2)
    server_command >/dev/null || echo "the unit ${units%% *} does not run \`$distribution server\` directly"
    ;;
  esac
  ! has_custom_data_directory || echo "$distribution does not use its default data directory"
}

# Prints the reasons why the host cannot get the data of a backup.
restore_problem() {
  recovery_problem
  [ "$distribution" = kubeadm ] || return 0
  { command -v etcdctl >/dev/null && "$(snapshot_tool)" snapshot restore --help 2>&1 | grep -q -e --data-dir; } ||
    echo "etcdctl and etcdutl are not installed, or do not run; add pkgs.etcd to environment.systemPackages on the control planes"
  has_hook init || [ -e "$manifests/etcd.yaml" ] || [ -e "$(aside "$manifests/etcd.yaml")" ] ||
    echo "it has no static Pod for etcd, and its system has no ${hooks#"$root"}/init"
}

# usage: free_space PATH...
# Prints the KiB that are available on the fullest of the file systems that would hold these paths.
free_space() {
  for path; do
    until [ -e "$path/" ]; do path=${path%/*}; done
    df -k --output=avail "$path/" | sed '1d; s/ //g'
  done | sort -n | sed 1q
}

# Output: that of `inspect`, and
#   restore-stage: ID STAGE
#   restore-stopped: yes | no
#   restore-backup: ID        if the host has received a backup
#   restore-system: yes | no  whether the host has the units of a distribution
#   restore-ca: SHA256
#   restore-version: VERSION
#   restore-keeps-ca: yes     if the host cannot take the CA of another cluster
#   restore-raises-revision: yes | no
#   restore-space: KIB
#   restore-data: KIB         the size of its etcd data
#   restore-quota: BYTES      if it has the settings of an etcd member
#   restore-problem: found CAUSE
#   recovery-problem: found CAUSE
survey() {
  inspect
  read_stage
  locate_secrets
  echo "restore-stage: $stage_id $stage"
  printf 'restore-stopped: ' && yes_if is_fenced
  for directory in "$state"/backup-*; do
    [ ! -d "$directory" ] || echo "restore-backup: ${directory##*/backup-}"
  done
  printf 'restore-system: ' && yes_if has_units_of "$distribution"
  # Since 1.33, a k0s worker has the CA only in its kubeconfig.
  if [ "$distribution" = k0s ] && [ ! -s "$ca" ] && [ -s "$base/kubelet.conf" ]; then
    # shellcheck disable=SC2034
    ca=$(kubeconfig=$base/kubelet.conf && credential certificate-authority)
  fi
  [ ! -f "$ca" ] || [ ! -s "$ca" ] || echo "restore-ca: $(sha256sum <"$ca")"
  installed_version | sed 's/^/restore-version: /'
  [ "$distribution" != kubeadm ] || has_hook init || echo 'restore-keeps-ca: yes'
  printf 'restore-raises-revision: ' && yes_if can_raise_revision
  [ "$distribution" = none ] || locate_etcd
  echo "restore-space: $(free_space "$state" "$etcd_data")"
  echo "restore-data: $(du -sk "$etcd_data" 2>/dev/null | cut -f1)"
  [ -z "${etcd_settings-}" ] || echo "restore-quota: $(etcd_quota)"
  recovery_problem | sed -n '1s/^/recovery-problem: found /p'
  restore_problem | sed -n '1s/^/restore-problem: found /p'
}

is_fenced() {
  [ -e "$fence" ] && [ ! -e "$permit" ]
}
