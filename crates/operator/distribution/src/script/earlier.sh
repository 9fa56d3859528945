# shellcheck shell=sh disable=SC2154
# Prints what a host has of a cluster that ran before NICO's objects for it were created. The output has secrets.
# Follows host.sh.

# usage: print_file KEY PATH
print_file() {
  [ ! -s "$2" ] || printf 'earlier-%s: %s\n' "$1" "$(base64 -w0 "$2")"
}

read_earlier_cluster() {
  print_file owner "$root/nix/var/nio/owner"
  print_file join-token "$root/var/lib/nio/files/join-token"
  print_file bootstrap-token "$root/var/lib/nio/files/bootstrap-token"
  # The data of k3s and RKE2 is encrypted with the token, and outlives the system that ran them.
  for server in "$root/var/lib/rancher/k3s/server" "$root/var/lib/rancher/rke2/server"; do
    if any_exists "$server/db/etcd/member"/* || [ -s "$server/db/state.db" ]; then
      echo 'earlier-needs-token: yes'
      print_file server-token "$server/token"
    fi
  done
}
