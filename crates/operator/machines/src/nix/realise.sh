# Builds a derivation whose closure is here already, and says where the result is.
# Arguments: derivation, a link that protects the result from the garbage collector.
set -u
derivation=$1 root=$2
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/nix/var/nix/profiles/default/bin:/usr/bin:/bin"
export PATH
mkdir -p "${root%/*}" || exit 1
nix-store --realise "$derivation" --indirect --add-root "$root" >/dev/null || exit
readlink "$root"
