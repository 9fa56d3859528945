#!/bin/sh
# Makes this system the running one, as strictly as its namesake in NixOS: what is told of it below
# was read in `do_system_switch` of nixpkgs, pkgs/by-name/sw/switch-to-configuration-ng/src/main.rs,
# and seen of that program. Where it compares units key by key, this one compares whole files, and
# it knows neither mounts nor swap. Without systemd it only runs the activation script.
#
# 0: all is well   1: refused before anything was changed   2: the activation script failed
# 4: a unit of the host fails   11: another one is at it, or logind is away   100: only a reboot can do this
set -u
export LC_ALL=C

system=@system@
running=/run/current-system
boot_default=/var/lib/boot-loader/default
start_list=/run/nixos/start-list
journal=/var/log/activations
action=${1-}
export NIXOS_ACTION="$action"
status=0

say() {
  printf '%s\n' "$*" >&2
}

# For those who want to know afterwards what a host was asked to do.
note() {
  mkdir -p "${journal%/*}"
  echo "$1 $$ $system $action" >>"$journal"
}

has_systemd() {
  [ -d /run/systemd/system ]
}

# `do_pre_switch_check`: nothing is changed yet. The checks of the system run for every action. NixOS 26.05
# brings one of its own, which skips `boot`: what both systems name in `switch-inhibitors` has to be the same.
check() {
  [ "${NIXOS_NO_CHECK-}" != 1 ] || return 0
  if [ -s "$system/pre-switch-check" ] && ! sh "$system/pre-switch-check" "$system" "$action" 9>&-; then
    say "Pre-switch checks failed"
    exit 1
  fi
  [ "$action" != boot ] && [ -e "$running/switch-inhibitors" ] || return 0
  changes=$(while IFS='=' read -r name value; do
    before=$(sed -n "s/^$name=//p" "$running/switch-inhibitors")
    [ -z "$before" ] || [ "$before" = "$value" ] || echo "  $name: $before -> $value"
  done <"$system/switch-inhibitors")
  [ -n "$changes" ] || return 0
  say "There are changes to critical components of the system:"
  say "$changes"
  say "Switching into this system is not recommended: run 'nixos-rebuild boot' and reboot."
  say "Pre-switch checks failed"
  exit 1
}

# `do_install_bootloader`: there is an entry for each generation of the profile, and the default
# changes only if one of them is this system (systemd-boot-builder.py, `write_loader_conf`).
install_boot_loader() {
  [ ! -e /boot/install.sh ] || sh /boot/install.sh "$system" || exit
  for generation in /nix/var/nix/profiles/system-*-link; do
    [ "$(readlink -f "$generation")" = "$system" ] || continue
    mkdir -p "${boot_default%/*}"
    ln -sfn "$system" "$boot_default.new" && mv -T "$boot_default.new" "$boot_default" && return
    say "Failed to install bootloader"
    exit 1
  done
}

# Whether a unit file has this line.
has_line() {
  grep -qs -x "$2" "$1"
}

# `collect_unit_changes` and `handle_modified_unit`: which units are stopped, and how they come back.
# Targets that are active are started again in any case, and with them all that they want: what
# failed before is tried once more. During the boot, `multi-user.target` is not active, so what it
# newly wants is not started.
compare() {
  stop='' start='' restart='' reload='' kept=''
  for old in /etc/systemd/system/*.*; do
    unit=${old##*/} new=$system/etc/systemd/system/${old##*/}
    [ -f "$old" ] || continue
    case $(systemctl is-active "$unit") in
    active | activating | reloading) ;;
    *) continue ;;
    esac
    if [ ! -e "$new" ]; then
      has_line "$old" X-StopOnRemoval=false || stop="$stop $unit"
    elif cmp -s "$old" "$new" || [ "${unit%.socket}" != "$unit" ]; then
      continue
    elif has_line "$new" X-ReloadIfChanged=true; then
      reload="$reload $unit"
    elif has_line "$new" X-RestartIfChanged=false; then
      kept="$kept $unit"
    elif has_line "$new" X-StopIfChanged=false || [ "${unit%.service}" = "$unit" ]; then
      restart="$restart $unit"
    else
      stop="$stop $unit" start="$start $unit"
    fi
  done
  targets=''
  for unit in $(systemctl list-units --plain --no-legend --type=target --state=active | cut -d ' ' -f 1); do
    [ "$(systemctl show --property=RefuseManualStart --value "$unit")" = yes ] ||
      targets="$targets $unit"
  done
}

# Has systemd do this to units, and waits for it: for a oneshot unit without end, for a simple one
# only until it runs.
job() {
  verb=$1
  shift
  [ $# -gt 0 ] || return 0
  said=$(systemctl "$verb" "$@" 2>&1 9>&-) && return
  say "$said"
  [ "$verb" = stop ] && return
  status=4
  say "$said" 2>&1 | sed -n "s/^Job for \([^ ]*\) failed.*/Failed to $verb \1/p
    s/^A dependency job for \([^ ]*\) failed.*/Failed to $verb \1/p" >&2
}

# Every user who is logged in has a systemd, whose units are reloaded, too: root for one, when it
# was root's session that this was started from.
reload_users() {
  # `die` exits with the last errno. The units that were stopped stay in the list for the next run.
  if [ -f /etc/systemd/system/systemd-logind.service ] && [ ! -s /etc/systemd/system/systemd-logind.service ] ||
    [ -L /run/systemd/system/systemd-logind.service ]; then
    say "Unable to list users with logind: Unit dbus-org.freedesktop.login1.service is masked."
    exit 11
  fi
  for session in /run/user/*; do
    [ -d "$session" ] || continue
    say "reloading user units for ${session##*/}..."
    XDG_RUNTIME_DIR=$session systemctl --user daemon-reload 9>&- && continue
    say "warning: user activation for ${session##*/} failed"
    status=4
  done
}

# The verdict is one over all units of the host, whoever broke them. A crash loop counts if it
# waits for its next start just now, and if it ended with an error.
judge() {
  sleep 0.25
  failed=$(systemctl list-units --plain --no-legend --full --state=failed | cut -d ' ' -f 1)
  for unit in $(systemctl list-units --plain --no-legend --full --state=auto-restart | cut -d ' ' -f 1); do
    [ "$(systemctl show --property=ExecMainStatus --value "$unit")" = 0 ] || failed="$failed $unit"
  done
  [ -n "$failed" ] || return
  # What a unit said last may be on its way to the journal still.
  journalctl --sync 2>/dev/null
  # shellcheck disable=SC2086
  {
    say "warning: the following units failed:" $failed
    systemctl status --no-pager --full -- $failed >&2
  }
  status=4
}

# Whatever fails on the way, the new system stays, and nothing is undone. The kernel keeps its host
# name.
# shellcheck disable=SC2086
switch() {
  if [ -e "$running" ] &&
    ! cmp -s "$running/init-interface-version" "$system/init-interface-version"; then
    say "Warning: the new NixOS configuration has an 'init' that is"
    say "incompatible with the current configuration.  The new configuration"
    say "won't take effect until you reboot the system."
    exit 100
  fi
  note begin
  if ! has_systemd; then
    "$system/activate" 9>&- || status=2
    note end
    exit "$status"
  fi
  compare
  start=$(cat "$start_list" 2>/dev/null)$start
  printf %s "$start" >"$start_list"
  [ -z "$stop" ] || say "stopping the following units:$stop"
  job stop $stop
  [ -z "$kept" ] || say "NOT restarting the following changed units:$kept"
  old_configuration=$(cat /etc/systemd/system.conf 2>/dev/null)
  say "activating the configuration..."
  "$system/activate" 9>&- || {
    say "Failed to run activate script"
    status=2
  }
  if [ "$old_configuration" != "$(cat /etc/systemd/system.conf 2>/dev/null)" ]; then
    say "restarting systemd..."
    systemctl daemon-reexec
  fi
  systemctl reset-failed
  systemctl daemon-reload
  reload_users
  job reload $reload
  [ -z "$restart" ] || say "restarting the following units:$restart"
  job restart $restart
  [ -z "$start" ] || say "starting the following units:$start"
  job start $start $targets
  rm -f "$start_list"
  judge
  note end
  exit "$status"
}

case $action in
check | switch | boot | test | dry-activate) ;;
*)
  say "Usage: switch-to-configuration [check|switch|boot|test|dry-activate]"
  exit 1
  ;;
esac
mkdir -p /run/nixos
exec 9>>/run/nixos/switch-to-configuration.lock
# Its predecessor in Perl, the default up to NixOS 24.05, waits here.
if ! flock --nonblock 9; then
  note refused
  say "Could not acquire lock"
  exit 11
fi
check
case $action in
switch | boot) install_boot_loader ;;
esac
case $action in
boot) note boot ;;
switch | test) switch ;;
dry-activate)
  compare
  say "would stop the following units:$stop"
  say "would start the following units:$start"
  ;;
esac
