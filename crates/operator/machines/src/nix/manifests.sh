# shellcheck shell=sh disable=SC2154
# Removes the manifests, charts, images and templates of k3s and RKE2 that the running system does not declare.
#
# NixOS links them with tmpfiles, and never removes a link. A server would go on applying the manifest, and would apply none at
# all once the target of one link has been collected. Read before the guard, whose variables it uses.

# usage: declares SYSTEM LINK
declares() {
  cat "$1"/etc/tmpfiles.d/* 2>/dev/null | tr -d "\"'" | grep -qF " $2 "
}

# usage: remove_stale_links FORMER
# FORMER is the system that has run until now, if that is known. A script of the system may also create links to its own paths.
remove_stale_links() {
  closure=''
  for link in /var/lib/rancher/*/server/manifests/* /var/lib/rancher/*/server/manifests/*/* \
    /var/lib/rancher/*/server/static/charts/* /var/lib/rancher/*/agent/images/* /var/lib/rancher/*/agent/etc/containerd/*; do
    [ -L "$link" ] || continue
    linked=$(readlink "$link" | grep -o '^/nix/store/[^/]*') || continue
    if [ -L "${link%/*}" ] || declares "$running" "$link"; then continue; fi
    if [ -e "$link" ] && { [ -z "$1" ] || ! declares "$1" "$link"; }; then
      [ -n "$closure" ] || closure=$(nix-store --query --requisites "$running") || continue
      ! printf '%s\n' "$closure" | grep -qxF "$linked" || continue
    fi
    rm -f "$link" && echo "removed $link, which the system does not declare" >>"$lock/log"
  done
}
