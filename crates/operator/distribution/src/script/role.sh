# shellcheck shell=sh disable=SC2034,SC2154,SC2086
# Reads the role from the units of a system that is not active yet. Follows host.sh.

# usage: find_control_plane SYSTEM
# Prints the first unit that starts a control plane.
find_control_plane() {
  unit_directories=$1/etc/systemd/system
  command='(k3s|rke2)"? +"?server|k0s"? +"?controller'
  for name in rke2-server k0scontroller kube-apiserver k3s k3s-agent rke2 k0s; do
    has_unit $name || continue
    text=$(unit_text $name | grep '^ExecStart=')
    # The option `script` of NixOS puts the command into a file.
    script=$(logical_lines "$root$(value_of ExecStart "$text")")
    case $name in
    rke2-server | k0scontroller | kube-apiserver) ;;
    *) printf '%s\n' "$text" "$script" | grep -qE "$command" || continue ;;
    esac
    echo "control-plane: $name.service"
    return
  done
}
