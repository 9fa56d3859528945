# shellcheck shell=sh disable=SC2154
# Prints the administrator's kubeconfig. Follows host.sh.
#
# Output: the location on one line, the document, and a line "#nico-file BASE64 PATH" for each
# certificate or key to which the document refers. Without a kubeconfig, the exit code is
# $not_found, and the output is the location that the flake names, if any.

# usage: print_kubeconfig FILE
print_kubeconfig() {
  printf '%s\n' "${1#"$root"}"
  cat "$1" || exit
  echo
  key="(certificate-authority|client-certificate|client-key)[\"']? *: *[\"']?"
  grep -oE "${key}[^\"',}]+" "$1" | sed -E "s/^$key//; s/ #.*//" | while read -r path; do
    case $path in
    /*) file=$root$path ;;
    *) file=${1%/*}/$path ;;
    esac
    [ ! -f "$file" ] || [ ! -s "$file" ] || printf '#nico-file %s %s\n' "$(base64 -w0 "$file")" "$path"
  done
  exit 0
}

read_kubeconfig() {
  load_named_kubeconfig
  if [ -n "$named_kubeconfig" ]; then
    [ ! -s "$root$named_kubeconfig" ] || print_kubeconfig "$root$named_kubeconfig"
    # Another file could be left over from an earlier cluster.
    printf '%s\n' "$named_kubeconfig"
    exit "$not_found"
  fi
  for distribution in $distributions; do
    load_defaults "$distribution"
    [ ! -s "$kubeconfig" ] || print_kubeconfig "$kubeconfig"
  done
  for kubeconfig in "$root/root/.kube/config" "$root/etc/kubernetes/kubeconfig"; do
    [ ! -s "$kubeconfig" ] || print_kubeconfig "$kubeconfig"
  done
  if command -v kubectl >/dev/null 2>&1 && kubectl config current-context >/dev/null 2>&1; then
    echo 'kubectl config view'
    exec kubectl config view --raw --flatten
  fi
  exit "$not_found"
}
