# shellcheck shell=sh disable=SC2154
# Prints the files that configure Kubernetes in two NixOS systems. Follows host.sh.
#
# Output, which may contain tokens:
#   running-file: BASE64 PATH
#   staged-file: BASE64 PATH

running=$root/run/current-system

# usage: print_file PATH
# Prints the text file that $system would have at a path, and adds its lines to $text. A file that neither system
# provides stays as it is on the host.
print_file() {
  source=$root$1
  case $1 in /etc/*) ! any_exists "$system$1" "$running$1" || source=$system$1 ;; esac
  [ -f "$source" ] && grep -Iq . "$source" || return 0
  content=$(head -c 1048576 "$source" | base64 -w0) || fail "cannot read $source"
  printf '%s-file: %s %s\n' "$label" "$content" "$1"
  text="$text
$(logical_lines "$source")"
}

print_with_drop_ins() {
  for file; do
    case $printed in *" $file "*) continue ;; esac
    printed="$printed$file "
    print_file "$file"
    for drop_in in "$system$file.d"/* "$root$file.d"/*; do print_file "$file.d/${drop_in##*/}"; done
  done
}

# usage: print_system LABEL SYSTEM
print_system() {
  label=$1 system=$2 text='' printed=' '
  for unit in k3s k3s-agent rke2-server rke2-agent k0scontroller k0sworker kubelet; do print_with_drop_ins "/etc/systemd/system/$unit.service"; done
  # A unit may name a script, which names a file.
  for _ in unit script; do
    for named in $(values_of '(-config|[[:space:]]-c|_CONFIG_FILE|EnvironmentFile|ExecStart)' "$text"); do
      case $named in /* | -/*) print_with_drop_ins "${named#-}" ;; esac
    done
  done
  print_with_drop_ins /etc/rancher/k3s/config.yaml /etc/rancher/rke2/config.yaml /etc/k0s/k0s.yaml \
    /etc/kubeadm/cluster.json /var/lib/rancher/k3s/server/db/etcd/name \
    /etc/rancher/k3s/registries.yaml /etc/rancher/rke2/registries.yaml
  # Any setting may name another file of the system.
  for named in $(printf '%s\n' "$text" | grep -oE '/etc/[[:alnum:]._/-]+' | sort -u); do
    [ ! -f "$system$named" ] || print_with_drop_ins "$named"
  done
  print_containerd_templates
}

# NixOS links these with tmpfiles.
print_containerd_templates() {
  grep -hs /agent/etc/containerd/ "$system"/etc/tmpfiles.d/* | tr -d "\"'" | while read -r _ link _ _ _ _ target; do
    [ ! -f "$root$target" ] || printf '%s-file: %s %s\n' "$label" "$(base64 -w0 "$root$target")" "$link"
  done
}

# usage: read_settings SYSTEM
read_settings() {
  print_system running "$running"
  print_system staged "$root$1"
}
