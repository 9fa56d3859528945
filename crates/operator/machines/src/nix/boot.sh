# shellcheck shell=sh disable=SC2030,SC2031,SC2034,SC2154
# The first boot of a system that the guard has put into the profile. Uses the guard's variables.

# A copy of the record of a change that needs a reboot, and the units that failed before it.
unbooted=/var/lib/nio/unbooted
booted_profile=/nix/var/nix/profiles/system-profiles/nico_booted

# usage: has_other_kernel SYSTEM [OTHER]
# Whether a system has another kernel, initrd or command line than the other one, by default the booted one. The systems
# of a container have none of these.
has_other_kernel() {
  set -- "$1" "${2:-/run/booted-system}"
  for part in kernel initrd kernel-modules; do
    [ "$(readlink -e "$1/$part")" = "$(readlink -e "$2/$part")" ] || return 0
  done
  [ "$(cat "$1/kernel-params")" != "$(cat "$2/kernel-params")" ]
} 2>/dev/null

# usage: keep_in_menu PROFILE SYSTEM
# Gives a system a profile of its own, so that no limit on generations takes it out of the boot menu.
keep_in_menu() {
  [ "$2" != "$(readlink -f "$1")" ] || return 0
  run_logged mkdir -p "${1%/*}" && run_logged nix-env -p "$1" --set "$2" && run_logged nix-env -p "$1" --delete-generations old
}

keep_booted_system() {
  [ ! -e /run/booted-system ] || [ "$(trial_phase)" = running ] ||
    keep_in_menu "$booted_profile" "$(readlink -f /run/booted-system)"
}

reboot_now() {
  if has_systemd; then systemctl reboot; else reboot; fi
}

# Prints the units that were not started in this boot, because a dependency failed.
skipped_units() {
  journalctl --quiet --boot --no-pager --output=cat --output-fields=UNIT JOB_RESULT=dependency 2>/dev/null
}

# Prints the system of the profile, if it was waiting for a reboot and the host has had one.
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
  if [ "$(trial_state)" = running ]; then
    boot=$(cat "$trial/boot")
    save kept
  elif [ -e /run/booted-system ] && { has_other_kernel "$profile" || [ "$(readlink -f "$running")" != "$system" ]; }; then
    # A repeated activation has no previous generation of its own.
    [ "$before_profile" != "$system" ] || ! grep -qsxF "boot=$(boot_id)" "$record" || exit 0
    boot=$(boot_id)
    save kept && { unwell_units | grep -v '^restarted' | cut -d ' ' -f 2; skipped_units; } | tr '\n' ' ' >"$unbooted/ailing"
  else
    forget_unbooted
  fi
)

# usage: accept_fallback SYSTEM CAUSE
# Makes an earlier system the default again.
accept_fallback() {
  failed=$(readlink "$profile")
  failed=${failed##*system-}
  before_profile=$1 before_fallback='' cause=$2 no_check=1 boot_seconds=0
  mkdir -p "$boot_roots" && ln -sfn "$system" "$boot_roots/${system##*/}"
  if run_logged nix-env -p "$profile" --set "$before_profile"; then
    run_logged nix-env -p "$profile" --delete-generations "${failed%-link}"
    restore_boot_default
  else
    unrestored=$(tail -n 1 "$lock/log")
  fi
  save rolled-back
}

# Sets $broken to the units that have failed since the reboot. They are compared only once.
compare_booted_units() {
  broken=''
  ailing=$(cat "$unbooted/ailing" 2>/dev/null) || return 0
  wait_for_boot
  skipped_units | sed 's/.*/A dependency job for & failed./' >"$lock/log"
  watch_started_services 0 "$watch"
  compare_units 0
  [ -n "$broken" ] || rm "$unbooted/ailing"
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
    fallback_cause >"$lock/said"
    accept_fallback "$(readlink -f /run/booted-system)" not-booted
  else
    note_login
    compare_booted_units
    if [ "$(trial_state)" = running ]; then
      [ -n "$broken" ] || return 0
      keep_words
      accept_fallback "$(readlink -f "$fallback_profile")" units-after-boot
    elif [ -n "$broken" ]; then
      share_data "$system" "$before_profile" || rollback=no
      undo units-after-boot ''
    fi
  fi
  forget_unbooted
}
