# Lets the public key in $1 log in as root, and prints the public host keys.
set -eu
umask 077
file=~root/.ssh/authorized_keys
mkdir -p "${file%/*}"
grep -qsF "$1" "$file" || printf '\n%s nico\n' "$1" >>"$file"
cat /etc/ssh/ssh_host_*_key.pub 2>/dev/null || true
