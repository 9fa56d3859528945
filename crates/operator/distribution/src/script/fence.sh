# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2119,SC2120,SC2154
# Keeps a host out of its cluster during a restore, and keeps the data that the restore replaces.
# Follows host.sh, hooks.sh, etcd.sh, restart.sh and snapshot.sh.
#
# The file `stage` has the ID of the restore and one of these words. It is written after the work that it records,
# so every function can be repeated after an interruption.
#   stopped     Kubernetes does not start, not even at boot
#   replacing   the old data is being moved aside, or back
#   replaced    the old data is aside, and what is in its place is incomplete
#   ready       the new data is complete, and Kubernetes may run until the next boot
#   emptied     the old data is deleted
#   released    the restore has ended on this host

# A host that leaves its cluster deletes this directory with the kubelet's, which also lifts the fence.
state=$root/var/lib/kubelet/nico-restore
fence=$state/fenced
permit=$root/run/nico-restore-permit
# NixOS has no other directory for units that is writable and survives a reboot.
drop_ins=$root/etc/systemd/system.control

read_stage() {
  stage_id=none stage=released
  [ ! -s "$state/stage" ] || read -r stage_id stage <"$state/stage"
}

set_stage() {
  sync -f "$state"
  { echo "$id $1" >"$state/stage.new" && sync "$state/stage.new" && mv "$state/stage.new" "$state/stage"; } || exit
  sync "$state"
  stage_id=$id stage=$1
}

# usage: enter ID DISTRIBUTION
# The distribution is given, because an empty host is fenced before it has one.
enter() {
  id=$1 distribution=$2 entered=$(date +%s)
  make_work_directory
  mkdir -p "$state" || exit
  # The script of an operator that was killed may still be running.
  exec 9>"$state/lock"
  flock 9 || exit
  read_stage
  load_defaults "$distribution"
  [ "$distribution" != kubeadm ] || units='kubelet kubeadm kubeadm-join'
  load_settings
  locate_etcd
  locate_secrets
  join_settings=$root/etc/rancher/$distribution/config.yaml.d/99-nico-restore.yaml
}

# Like enter, for a host that this restore has stopped.
reenter() {
  enter "$1" "$2"
  [ "$stage_id" = "$id" ] || fail 'this restore has not stopped the host, or another one has taken it over'
}

# Prints the files and directories that tie the host to its cluster.
cluster_paths() {
  case $distribution in
  k3s | rke2)
    printf "$base/%s\n" db/etcd db/reset-flag tls cred token node-token agent-token
    ;;
  k0s) printf "$base/%s\n" etcd pki kubelet.conf kubelet/pki worker-profile.yaml ;;
  kubeadm)
    echo "$etcd_data/member"
    printf "$manifests/%s.yaml\n" etcd kube-apiserver kube-controller-manager kube-scheduler
    printf "$base/%s.conf\n" admin super-admin controller-manager scheduler kubelet bootstrap-kubelet
    printf '%s\n' "$base/pki" "$root/var/lib/kubelet/config.yaml" "$root/var/lib/kubelet/pki" \
      "$root/var/lib/kubelet/kubeadm"
    ;;
  esac
}

# A rename in the same directory is atomic and needs no space. The kubelet ignores a name that starts with a dot.
aside() {
  echo "${1%/*}/.${1##*/}.replaced"
}

# Moves the old data aside, or deletes what an earlier attempt has put in its place.
set_aside() {
  if [ "$stage" = stopped ]; then
    cluster_paths >"$state/paths"
    set_stage replacing
  fi
  while read -r path; do
    if [ "$stage" != replacing ]; then
      rm -rf "$path" || exit
    elif [ -e "$path" ]; then
      mv -T "$path" "$(aside "$path")" || exit
    fi
  done <"$state/paths"
  set_stage replaced
}

put_back() {
  case $stage in
  replaced | ready)
    while read -r path; do rm -rf "$path" || exit; done <"$state/paths"
    set_stage replacing
    ;;
  replacing) ;;
  *) return 0 ;;
  esac
  while read -r path; do
    [ ! -e "$(aside "$path")" ] || mv -T "$(aside "$path")" "$path" || exit
  done <"$state/paths"
  [ ! -s "$state/old-token" ] || use_token "$(cat "$state/old-token")"
  set_stage stopped
}

delete_replaced_data() {
  if [ -e "$state/paths" ]; then
    while read -r path; do rm -rf "$(aside "$path")" || exit; done <"$state/paths"
  fi
  rm -f "$state/paths" "$state/old-token"
}

# usage: use_token TOKEN
# k3s and RKE2 open their data only with the token of its time. The host gets that token at once, and again from the
# rollout that follows the restore.
use_token() {
  file=$(value_of '(--token-file|(^|")token-file|(K3S|RKE2)_TOKEN_FILE)' "$settings")
  [ -n "$1" ] && [ -n "$file" ] && file=$(readlink -e "$root$file") || return 0
  current=$(cat "$file")
  [ "${current##*::server:}" != "${1##*::server:}" ] || return 0
  [ -e "$state/old-token" ] || printf %s "$current" >"$state/old-token"
  case ${file#"$root"} in
  /nix/store/*)
    # That rollout removes the mount. Below an earlier one, the file may have this token already.
    while umount --lazy "$file" 2>/dev/null; do current=$(cat "$file"); done
    [ "${current##*::server:}" = "${1##*::server:}" ] ||
      { printf %s "${1##*::server:}" >"$state/token" && mount --bind "$state/token" "$file"; }
    ;;
  *) printf %s "${1##*::server:}" >"$file" ;;
  esac || fail "cannot replace the join token in ${file#"$root"}"
}

# usage: override UNIT COMMAND [SETTING...]
# Gives a unit another command, in systemd's syntax. All its other settings stay.
override() {
  file=$drop_ins/$1.service.d/zz-nico-command.conf command=$2
  shift 2
  { mkdir -p "${file%/*}" && printf '%s\n' '[Service]' ExecStart= "ExecStart=$command" "$@" >"$file"; } || exit
  systemctl daemon-reload || exit
}

remove_overrides() {
  rm -f "$join_settings" "$drop_ins"/*.service.d/zz-nico-command.conf
}

stop_kubernetes() {
  : >"$fence" || exit
  rm -f "$permit"
  remove_overrides
  for unit in $units; do
    mkdir -p "$drop_ins/$unit.service.d" || exit
    printf '[Unit]\nConditionPathExists=|!%s\nConditionPathExists=|%s\n' "$fence" "$permit" \
      >"$drop_ins/$unit.service.d/nico-restore.conf" || exit
  done
  sync -f "$drop_ins" "$fence"
  systemctl daemon-reload || exit
  for name in $units; do
    has_unit "$name" || continue
    systemctl show --property=DropInPaths "$name" | grep -q nico-restore.conf ||
      fail "systemd ignores ${drop_ins#"$root"}, so $name could start at the next boot"
    systemctl stop "$name" || exit
  done
  if [ "$distribution" = rke2 ]; then
    manifests=$root/var/lib/rancher/rke2/agent/pod-manifests
    killall=$(server_command | sed 's/"//g; s/ .*/-killall.sh/')
    [ ! -x "$killall" ] || "$killall" >/dev/null 2>&1 9>&-
  fi
  # An API server without etcd would use its whole grace period.
  grace_period=3
  stop_control_plane
  wait_for 10 'etcd is still running' is_etcd_stopped
}

is_etcd_stopped() {
  ! grep -qsE ':094[BC] [0-9A-F]+:0000 0A ' "$root/proc/net/tcp" "$root/proc/net/tcp6"
}

# usage: wait_for SECONDS PROBLEM COMMAND...
wait_for() {
  limit=$(($(date +%s) + $1)) waited=$1 problem=$2 error=''
  shift 2
  until "$@"; do
    [ "$(date +%s)" -lt "$limit" ] || fail "$problem after $waited s${error:+: $error}"
    sleep 0.5
  done
}

# Starts the units that a boot would start, without waiting for them.
start_kubernetes() {
  for name in $units; do
    has_unit "$name" && [ -n "$(systemctl show --property=WantedBy --value "$name")" ] || continue
    systemctl reset-failed "$name" 2>/dev/null
    systemctl "${1:-start}" --no-block "$name" || exit
  done
}

lift_fence() {
  set_stage released
  delete_replaced_data
  rm -rf "$fence" "$permit" "$state"/backup*
  for unit in $units; do
    rm -f "$drop_ins/$unit.service.d/nico-restore.conf"
    rmdir "$drop_ins/$unit.service.d" 2>/dev/null
  done
  systemctl daemon-reload
}

# Removes all traces of a restore that has ended on this host.
leave() {
  [ "$stage" = released ] || return 0
  remove_overrides
  rmdir "${join_settings%/*}" "$drop_ins"/*.service.d "$drop_ins" 2>/dev/null
  systemctl daemon-reload && rm -rf "$state"
}

# usage: clean_up ID DISTRIBUTION
clean_up() {
  enter "$1" "$2"
  leave
}

# usage: keep_data_of ID
# The cluster has continued with the data of that restore, which ended while this host was unreachable.
keep_data_of() {
  [ "$stage_id $stage" != "$1 ready" ] || set_stage released
}

# usage: stop_host ID DISTRIBUTION KEPT-ID
stop_host() {
  enter "$1" "$2"
  keep_data_of "${3-}"
  stop_kubernetes
  [ "$stage_id" != "$id" ] || [ "$stage" = released ] || return 0
  put_back
  delete_replaced_data
  set_stage stopped
}

# usage: resume_host ID DISTRIBUTION KEPT-ID
# Starts the host with the data that it had before the restore.
resume_host() {
  enter "$1" "$2"
  keep_data_of "${3-}"
  case $stage in
  replacing | replaced | ready) stop_kubernetes && put_back ;;
  esac
  [ ! -e "$fence" ] || { : >"$permit" && start_kubernetes; }
  lift_fence
  leave
}

# usage: empty_host ID DISTRIBUTION
empty_host() {
  reenter "$1" "$2"
  [ -e "$fence" ] && [ ! -e "$permit" ] || fail 'the host is not stopped'
  set_stage emptied
  cluster_paths | while read -r path; do rm -rf "$path" || exit; done || exit
  delete_replaced_data
}

is_api_ready() {
  error=$(check_api_server)
  [ "$error" = ready ] || { error=${error#not-ready } && false; }
}
