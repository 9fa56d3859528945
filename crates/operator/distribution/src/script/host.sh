# shellcheck shell=sh disable=SC2034,SC2154
# The start of every script: detects the distribution and reads its configuration.
#
# mod.rs defines $distributions, and load_defaults, which sets $units, $kubeconfig and $etcd_data.
# Nothing in this file calls systemctl, which can hang.
set -u
umask 077
export LC_ALL=C
root=${NICO_ROOT:-}
PATH="${PATH:-/bin}:$root/run/current-system/sw/bin:$root/usr/sbin:$root/usr/bin:$root/sbin:$root/bin"
export PATH

hooks=$root/etc/nico/kubernetes
manifests=$root/etc/kubernetes/manifests
unit_directories='/etc/systemd/system /run/systemd/system /usr/local/lib/systemd/system
  /usr/lib/systemd/system /lib/systemd/system'

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

any_exists() {
  for path; do
    [ ! -e "$path" ] || return 0
  done
  return 1
}

# A masked unit is a link to /dev/null and does not count.
has_unit() {
  for directory in $unit_directories; do
    [ -e "$root$directory/$1.service" ] || continue
    [ -s "$root$directory/$1.service" ]
    return
  done
  return 1
}

# Prints text files without comments, and with continued lines joined.
logical_lines() {
  grep -Ihsv '^[[:space:]]*#' "$@" | sed -e ':join' -e '/\\$/{$!N;s/\\\n/ /;t join' -e '}'
}

# Prints the unit files and drop-ins of the given services.
unit_text() {
  for unit; do
    shift
    for directory in $unit_directories; do
      set -- "$@" "$root$directory/$unit.service" "$root$directory/$unit.service.d"/*.conf
    done
  done
  logical_lines "$@"
}

has_units_of() {
  if [ "$1" = kubeadm ]; then
    # NixOS' services.kubernetes has a kubelet.service too, which never mentions kubeadm.
    has_unit kubeadm || { has_unit kubelet && unit_text kubelet | grep -qi kubeadm; }
    return
  fi
  for unit in $units; do
    ! has_unit "$unit" || return 0
  done
  return 1
}

has_files_of() {
  case $1 in
  k3s | rke2)
    any_exists "$kubeconfig" "$root/var/lib/rancher/$1/server"/* "$root/var/lib/rancher/$1/agent"/*
    ;;
  k0s) any_exists "$root/var/lib/k0s"/* ;;
  kubeadm)
    any_exists "$kubeconfig" "$root/var/lib/kubelet/kubeadm-flags.env" \
      "$root/etc/kubernetes/pki/apiserver-kubelet-client.crt" ||
      grep -qs 'kubeadm\.kubernetes\.io/' "$manifests/kube-apiserver.yaml" "$manifests/etcd.yaml"
    ;;
  esac
}

# Sets $distribution, which is "none" for an empty host and for an unknown distribution. Units come
# first, because files may be left over from an earlier installation.
find_known_distribution() {
  for evidence in has_units_of has_files_of; do
    for distribution in $distributions; do
      load_defaults "$distribution"
      ! "$evidence" "$distribution" || return 0
    done
  done
  distribution=none units=''
}

# Whether the system has files in /etc/nico/kubernetes.
has_hooks() {
  any_exists "$hooks"/*
}

# Sets $named_kubeconfig to the path that the flake names, or to nothing.
load_named_kubeconfig() {
  named_kubeconfig=''
  [ ! -f "$hooks/kubeconfig-path" ] || read -r named_kubeconfig <"$hooks/kubeconfig-path"
}

# Sets $distribution and its defaults, and then applies the flake's `kubeconfig-path` and `units`.
detect_distribution() {
  find_known_distribution
  load_named_kubeconfig
  [ -z "$named_kubeconfig" ] || kubeconfig=$root$named_kubeconfig
  named_units=''
  [ ! -f "$hooks/units" ] || named_units=$(sed 's/\.service//g' "$hooks/units" | paste -sd' ' -)
  units=${named_units:-$units}
}

# Sets $settings to the text that configures k3s, RKE2 or k0s: the units, the configuration files,
# and the scripts and files that the units name. The text may contain tokens; never print it.
load_settings() {
  settings=''
  case $distribution in
  k3s | rke2)
    set -- "$root/etc/rancher/$distribution/config.yaml" \
      "$root/etc/rancher/$distribution/config.yaml.d"/*
    ;;
  k0s) set -- "$root/etc/k0s/k0s.yaml" ;;
  *) return 0 ;;
  esac
  # shellcheck disable=SC2086
  settings=$(unit_text $units)
  for file in $(values_of '(--config|[[:space:]]-c|_CONFIG_FILE|EnvironmentFile|ExecStart)' "$settings"); do
    file=$root${file#-}
    [ ! -f "$file" ] || set -- "$@" "$file" "$file.d"/*
  done
  settings="$settings
$(logical_lines "$@")"
}

# usage: values_of NAME TEXT
# Prints each value of an option, whether it is a flag, a variable, or a key in YAML or JSON.
values_of() {
  option="$1[\"']?(=|: *| +)[\"']?"
  printf '%s\n' "$2" | grep -oE -e "${option}[^[:space:]\"'}]+" | sed -E "s/^$option//"
}

# usage: value_of NAME TEXT
# Prints the last value of an option, which is the one that counts.
value_of() {
  values_of "$1" "$2" | sed -n '$p'
}

has_custom_data_directory() {
  case $distribution in
  k3s | rke2) default=/var/lib/rancher/$distribution ;;
  k0s) default=/var/lib/k0s ;;
  *) return 1 ;;
  esac
  for directory in $(values_of '(data-dir|(K3S|RKE2)_DATA_DIR| server( .*)? -d)' "$settings"); do
    [ "${directory%[/,]}" = "$default" ] || return 0
  done
  # A server writes its certificates before its kubeconfig, so they must be somewhere else.
  [ "$distribution" != k0s ] && [ -e "$kubeconfig" ] && [ ! -d "$root$default/server/tls" ]
}

# Creates $work. Keys are copied there, so it is in memory and readable by root alone.
make_work_directory() {
  work=$(mktemp -d "$root/run/nico.XXXXXX") || exit
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT PIPE TERM
}

# usage: request NAME SECONDS CURL-ARGUMENT...
# Writes $work/NAME.body, .headers and .error, and returns the exit code of curl.
request() {
  output=$work/$1 seconds=$2
  shift 2
  : >"$output.body"
  : >"$output.headers"
  curl --disable --silent --show-error --globoff --noproxy '*' --max-time "$seconds" \
    --output "$output.body" --dump-header "$output.headers" "$@" 2>"$output.error"
}

# Whether an exit code of curl says nothing about the server: curl is missing, lacks a feature, or
# cannot use the URL or the local certificates.
is_local_failure() {
  case $1 in
  1 | 2 | 3 | 4 | 23 | 26 | 27 | 48 | 58 | 77 | 126 | 127) return 0 ;;
  *) return 1 ;;
  esac
}

curl_error() {
  # Without the duration, the message stays the same from one inspection to the next.
  sed -n '1{s/^curl: ([0-9]*) //;s/ after [0-9]* m[a-z]*//;p;}' "$work/$1.error"
}
