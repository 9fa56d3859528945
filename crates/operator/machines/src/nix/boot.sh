# shellcheck shell=sh disable=SC2030,SC2031,SC2034,SC2154
# The first boot of a system that the guard has made the default. Uses the guard's variables.

# A copy of the record of a change that needs a reboot, and the units that failed before it.
unbooted=/var/lib/nio/unbooted
booted_profile=/nix/var/nix/profiles/system-profiles/nico_booted

# Whether the profile has another kernel, initrd or command line than the booted system.
has_other_kernel() {
  for part in kernel initrd kernel-modules; do
    [ "$(readlink -f "/run/booted-system/$part")" = "$(readlink -f "$profile/$part")" ] || return 0
  done
  [ "$(cat /run/booted-system/kernel-params)" != "$(cat "$profile/kernel-params")" ]
} 2>/dev/null

# Gives the booted system a profile of its own, so that no limit on generations takes it out of the boot menu.
keep_booted_system() {
  [ -e /run/booted-system ] || return 0
  booted=$(readlink -f /run/booted-system)
  [ "$booted" != "$(readlink -f "$booted_profile")" ] || return 0
  run_logged mkdir -p "${booted_profile%/*}" && run_logged nix-env -p "$booted_profile" --set "$booted" &&
    run_logged nix-env -p "$booted_profile" --delete-generations old
}

# Prints the units that were not started in this boot, because a dependency failed.
skipped_units() {
  journalctl --quiet --boot --no-pager --output=cat --output-fields=UNIT JOB_RESULT=dependency 2>/dev/null
}

# Prints the boot default, if it was waiting for a reboot and the host has had one.
awaited_system() (
  record=$unbooted/record
  load && [ "$boot" != "$(boot_id)" ] && [ "$system" = "$(profile_system)" ] && echo "$system"
)

forget_unbooted() {
  rm -rf "$unbooted"
  rmdir "${unbooted%/*}" 2>/dev/null
}

# Notes whether the change that has just been kept needs a reboot.
note_unbooted() (
  record=$unbooted/record
  [ "$action" != test ] || exit 0
  if [ -e /run/booted-system ] && { has_other_kernel || [ "$(readlink -f "$running")" != "$system" ]; }; then
    # A repeated activation has no previous generation of its own.
    [ "$before_profile" != "$system" ] || ! grep -qsxF "boot=$(boot_id)" "$record" || exit 0
    boot=$(boot_id)
    save kept && { unwell_units | grep -v '^restarted' | cut -d ' ' -f 2; skipped_units; } | tr '\n' ' ' >"$unbooted/ailing"
  else
    forget_unbooted
  fi
)

# Makes the system in which the host has returned its default again.
accept_fallback() {
  failed=$(readlink "$profile")
  failed=${failed##*system-}
  before_profile=$(readlink -f /run/booted-system) cause=not-booted no_check=1
  mkdir -p "$boot_roots" && ln -sfn "$system" "$boot_roots/${system##*/}"
  if run_logged nix-env -p "$profile" --set "$before_profile"; then
    run_logged nix-env -p "$profile" --delete-generations "${failed%-link}"
    restore_boot_default
  else
    unrestored=$(tail -n 1 "$lock/log")
  fi
  : >"$lock/said"
  save rolled-back
}

# Ends the wait for a reboot, under the name of the current attempt. A system that has booted gets the checks of a switch.
check_boot() {
  [ "$(awaited_system)" = "$system" ] || return 0
  set -- "$attempt" "$record" "$rollback"
  record=$unbooted/record
  load
  # The way back is another reboot, and the earlier host files are gone.
  attempt=$1 record=$2 rollback=$3 boot=$(boot_id) deferred=yes files='' status='' script='' failing=''
  if [ "$(readlink -f /run/booted-system)" != "$system" ]; then
    accept_fallback
  else
    wait_for_boot
    ailing=$(cat "$unbooted/ailing")
    skipped_units | sed 's/.*/A dependency job for & failed./' >"$lock/log"
    watch_started_services 0 "$watch"
    compare_units 0
    [ -z "$broken" ] || undo units-after-boot ''
  fi
  forget_unbooted
}
