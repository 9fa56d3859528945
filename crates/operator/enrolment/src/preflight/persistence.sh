# shellcheck shell=sh
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"
for key in /etc/ssh/ssh_host_*_key; do [ ! -e "$key" ] || set -- "$@" "$key"; done
for path; do
  place=$(readlink -m "$path")
  until [ -e "${place:-/}" ]; do place=${place%/*}; done
  case $(stat -f -c %T "${place:-/}") in tmpfs | ramfs) echo "in-memory $path" ;; esac
done
