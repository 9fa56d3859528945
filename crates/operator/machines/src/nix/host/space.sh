#!/bin/sh
# Reports the disk space of a host. Changes nothing.
#
# usage: space.sh store|boot SYSTEM DIRECTORY...
#
# Prints one finding per line, with fields separated by tabs:
#
#   space  FREE_BLOCKS  ALL_BLOCKS  BLOCK_SIZE  TYPE  DIRECTORY   for each directory that exists
#   setting  NAME                      store: a Nix setting that makes room by itself
#   file   BYTES  DIRECTORY  PATH      boot: a file that a boot loader copied to DIRECTORY
#   uses   GENERATION  PATH            boot: a kernel or initrd of a system on the host
#   needs  BYTES  PATH                 boot: the kernel or initrd of SYSTEM, which may be empty
#
# GENERATION is a generation number, or "other" for the running systems and for other profiles.
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"
export PATH LC_ALL=C
mode=$1 system=$2
shift 2
tab=$(printf '\t')
profiles=/nix/var/nix/profiles

uses() {
  for file in "$2/kernel" "$2/initrd" "$2"/specialisation/*/kernel "$2"/specialisation/*/initrd; do
    [ ! -e "$file" ] || printf 'uses\t%s\t%s\n' "$1" "$(readlink -f "$file")"
  done
}

# The shell reads this block to its end first, so no command can consume the rest of the script.
{
  for directory in "$@"; do
    stat -f -c "space$tab%f$tab%b$tab%S$tab%T$tab%n" "$directory"
  done
  if [ "$mode" = store ]; then
    sed -n -e "s/^min-free *= *[1-9].*/setting${tab}min-free/p" \
      -e "s/^auto-optimise-store *= *true.*/setting${tab}auto-optimise-store/p" /etc/nix/nix.conf
    exit 0
  fi
  for directory in "$@"; do
    for file in "$directory"/EFI/nixos/* "$directory"/kernels/*; do
      [ ! -f "$file" ] || printf 'file\t%s\t%s\t%s\n' "$(stat -c %s "$file")" "$directory" "$file"
    done
  done
  for link in "$profiles"/system-[0-9]*-link; do
    number=${link##*/system-}
    uses "${number%-link}" "$link"
  done
  for link in /run/booted-system /run/current-system "$profiles/system" "$profiles"/system-profiles/*; do
    uses other "$link"
  done
  for part in kernel initrd; do
    if [ -n "$system" ] && [ -e "$system/$part" ]; then
      stat -c "needs$tab%s$tab%n" "$(readlink -f "$system/$part")"
    fi
  done
  exit 0
} </dev/null 2>/dev/null
