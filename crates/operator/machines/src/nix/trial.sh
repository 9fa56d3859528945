# shellcheck shell=sh disable=SC2034,SC2154
# Trial boots. The profile has the new system, but an earlier one stays the boot default. The new one starts once, with
# kernel parameters that turn each failure into a reboot. Follows loader.sh, and uses the guard's variables.
#
# The files in $trial:
#   boot       the ID of the boot in which the trial was armed
#   entry      the system that the boot loader starts
#   system     the system that becomes the default; a later switch changes it
#   seconds    the time that the boot may take
#   signs      the signs of life before the reboot
#   sysctl     the values that the kernel parameters replace
#   requested  exists while NICO, which has asked for the reboot, has not logged in again
#   until      the second after the boot until which NICO decides
#   cause      the reason for the fallback
#   guard      this script

fallback_profile=/nix/var/nix/profiles/system-profiles/nico_fallback
# Stopping the timer is not enough, because an activation starts it again.
trial_ended=/run/nico-trial-ended
# The time after NICO's last login at which the host decides by itself.
absent_seconds=3600

# usage: unit_parameter TYPE LINE...
unit_parameter() {
  printf 'systemd.set_credential_binary=systemd.extra-unit.nico-trial.%s:' "$1"
  shift
  printf '%s\n' '[Unit]' DefaultDependencies=no IgnoreOnIsolate=yes "$@" | base64 -w0
}

# The timer runs in the initrd too. The script is missing there, so the service fails, unless a check of a file system or
# a prompt for a passphrase explains the delay. Clevis answers that same prompt, so there it explains nothing.
trial_parameters() {
  spare_prompt='ConditionPathExistsGlob=!/run/systemd/ask-password/ask.*'
  [ "$(unlocking)" != automatic ] || [ -n "$(attended_boot)" ] || spare_prompt=''
  # shellcheck disable=SC2016
  spare_fsck='for p in /proc/*/comm; do read n <$$p; case $$n in *fsck*) exit 0; esac; done'
  echo panic=5 oops=panic softlockup_panic=1 nmi_watchdog=panic boot.panic_on_fail systemd.crash_action=reboot \
    systemd.watchdog_sec=60 rd.systemd.wants=nico-trial.timer systemd.wants=nico-trial.timer \
    "$(unit_parameter timer '[Timer]' "OnBootSec=$boot_seconds" "OnUnitActiveSec=$((boot_seconds / 5 + 1))" AccuracySec=1)" \
    "$(unit_parameter service "ConditionPathExists=!$trial_ended" "$spare_prompt" \
      FailureAction=reboot-force StartLimitIntervalSec=0 '[Service]' Type=oneshot TimeoutSec=900 \
      "ExecStart=/bin/sh -c '$spare_fsck; /bin/sh $trial/guard deadline'")"
}

kubernetes_units() {
  echo "$etcd_layouts" | cut -d ' ' -f 2- || return
  [ ! -e "$1/etc/nico/kubernetes/units" ] || sed 's/\.service//g' "$1/etc/nico/kubernetes/units"
}

# Prints the parts of a system that decide the format of Kubernetes' data.
data_versions() {
  nix-store --query --requisites "$1" | sed -nE "s/^[^-]*-($versioned_packages)-v?([0-9]+\.[0-9]+)\.[^-]*$/\1 \2/p" | sort -u
  for unit in $(kubernetes_units "$1"); do ! has_unit "$1" "$unit" || echo "$unit"; done
}

share_data() {
  [ "$(data_versions "$1")" = "$(data_versions "$2")" ]
}

# usage: sign NAME CODES COMMAND...
# Prints NAME if the command succeeds, and "no NAME" if it exits with one of the CODES. Any other error proves nothing.
sign() {
  name=$1 codes=$2
  shift 2
  if "$@" >/dev/null; then echo "$name"; elif contains "$codes" $?; then echo "no $name"; fi
}

# Prints what a host can tell by itself about whether it is of use.
signs_of_life() {
  addresses=$(ip -brief address show scope global) && echo "$addresses" | sign 'an address' 1 grep -E ' (UP|UNKNOWN) +[^ ]'
  routes=$(ip -4 route show default && ip -6 route show default) && {
    printf %s "$routes" | sign 'a default route' 1 grep -v linkdown
    gateway=$(echo "$routes" | sed -n '/linkdown/d; s/.* via \([^ ]*\).*/\1/p; q') &&
      sign 'a response from its gateway' 1 responds "$gateway"
  }
  sign 'an SSH server' '3 4' systemctl is-active sshd.service sshd.socket
  # shellcheck disable=SC2086
  units=$(kubernetes_units "$running") && sign 'a running Kubernetes' '3 4' systemctl is-active $units
} 2>/dev/null

responds() {
  [ -n "$1" ] && ping -c 1 -w 3 "$1"
}

# Prints the newest system whose kernel is known to work.
known_good() {
  case $(trial_phase) in armed | running) readlink -e "$fallback_profile" && return ;; esac
  if [ -n "$before" ] && [ "$before_profile" = "$before" ] && ! has_other_kernel "$before"; then
    echo "$before"
  else
    readlink -e /run/booted-system
  fi
}

# usage: install_boot_default SYSTEM
# Makes the system of the profile the default, or puts it on trial. Sets $untried if only this system cannot have one.
install_boot_default() {
  if [ "$rollback" = yes ] && [ "${boot_seconds:-0}" != 0 ] && find_loader && fallback=$(known_good) && [ "$fallback" != "$1" ] &&
    { has_other_kernel "$1" "$fallback" || [ "$(readlink -f "$running")" != "$1" ]; }; then
    # Only its own `boot` runs the pre-switch checks of a system that has not been activated.
    [ "$(readlink -f "$running")" = "$1" ] || switch_to "$1" boot || return
    untried='the previous system has no Kubernetes, or another minor version of Kubernetes or etcd'
    if share_data "$1" "$fallback"; then
      untried='its boot entry could not be prepared'
      ! begin_trial "$1" 2>>"$lock/log" || untried=''
      [ -n "$untried" ] || return 0
    fi
  fi
  switch_to "$1" boot && end_trial
}

# The installer of the fallback writes the entries of all generations, and leaves the boot loader as it is.
begin_trial() {
  deselect
  keep_in_menu "$fallback_profile" "$fallback" && (no_check=1 && switch_to "$fallback" boot) || return
  if [ "$(trial_phase)" = running ] && [ "$(readlink -f "$running")" = "$1" ] && ! has_other_kernel "$1"; then
    echo "$1" >"$trial/system"
    return
  fi
  stop_trial_timer
  parameters=$(trial_parameters)
  # The kernel reads 2048 bytes, and the boot loader adds paths.
  [ $((${#parameters} + $(wc -c <"$1/kernel-params" || echo 0))) -lt 1700 ] || return
  rm -rf "$trial" && mkdir -p "$trial" && cp "$lock/guard" "$trial" || return
  echo "$1" | tee "$trial/entry" >"$trial/system"
  echo "$boot_seconds" >"$trial/seconds"
  signs_of_life | grep -v '^no ' >"$trial/signs"
  (cd /proc/sys/kernel && grep -s '' panic panic_on_oops softlockup_panic hardlockup_panic) >"$trial/sysctl"
  boot_id >"$trial/boot" && sync -f "$trial" && select_once "$1" "$parameters"
}

stop_trial_timer() {
  [ "$(trial_phase)" = running ] && : >"$trial_ended" || return 0
  systemctl stop nico-trial.timer
  while IFS=: read -r name value; do echo "$value" >"/proc/sys/kernel/$name"; done <"$trial/sysctl"
} 2>/dev/null

end_trial() {
  [ -d "$trial" ] || return 0
  stop_trial_timer
  find_loader
  deselect
  rm -rf "$trial" "$fallback_profile" "$fallback_profile"-*-link
}

# A login shows that the network, the firewall and sshd work.
note_login() {
  [ "$(trial_state)" = running ] || return 0
  rm -f "$trial/requested"
  echo $(($(seconds_since_boot) + absent_seconds)) >"$trial/until"
}

note_requested_reboot() {
  if [ "$(trial_state)" = armed ]; then : >"$trial/requested"; else rm -f "$trial/requested"; fi
}

keep_trial() {
  no_check=1
  keep_in_menu "$booted_profile" "$(cat "$trial/entry")" && switch_to "$(cat "$trial/system")" boot && end_trial || return
  forget_unbooted
  sync -f /nix/var
}

# usage: fall_back CAUSE
fall_back() {
  echo "the trial failed, because $1" >"$trial/cause"
  sync "$trial/cause"
  reboot_now
}

# Prints what the host knows about the failure of the last boot.
fallback_cause() {
  if [ "$(trial_phase)" = failed ] && find_loader && is_selected; then
    : >"$trial-ignored"
    echo "$loader failed to start the trial, so a retry has no fallback"
  fi
  cat "$trial/cause"
  find /sys/fs/pstore /var/lib/systemd/pstore -type f -newer "$unbooted/record" -exec grep -aho 'Kernel panic.*' {} + | sort -u
  # A boot that has ended early has no journal.
  if ! journalctl --boot=-1 --lines=1 --output=export | grep -aqx "_BOOT_ID=$(sed -n 's/-//g; s/^boot=//p' "$unbooted/record")"; then
    journalctl --quiet --boot=-1 --priority=err --lines=12 --output=cat --no-pager
  elif [ ! -s "$trial/cause" ] && [ "$(unlocking)" = automatic ]; then
    echo 'it may have failed to unlock its disk: Tang was down, or its initrd lacks Clevis, the network or the driver of the TPM'
  fi
} 2>/dev/null

# usage: judge BOOT keep|check|fail|locked-out
judge() {
  acquire || exit "$busy"
  trap release EXIT
  [ "$(trial_state)/$(boot_id)" = "running/$1" ] || return 0
  [ "$2" != check ] || compare_booted_units
  if [ "$2" = fail ]; then
    fall_back 'its Node did not become healthy'
  elif [ "$2" = locked-out ]; then
    fall_back 'no other node could log in'
  elif [ -n "$broken" ]; then
    fall_back "these units are down:$broken"
  elif ! keep_trial; then
    tail -n 10 "$lock/log" >&2
    exit 1
  fi
}

# Runs from the trial's timer, which repeats it. Any exit code but 0 resets the host, so no error of this script may cause one.
deadline() {
  fallen_back=99
  (judge_alone)
  [ $? != "$fallen_back" ]
}

judge_alone() {
  acquire || return
  trap release EXIT
  [ "$(trial_state)" = running ] || { : >"$trial_ended" && return; }
  read -r seconds <"$trial/seconds" || return
  if [ -s "$trial/until" ]; then
    read -r end <"$trial/until"
  else
    # The time in the initrd does not count.
    started=$(systemctl show --property=UserspaceTimestampMonotonic --value) || return
    end=$((started / 1000000 + seconds))
  fi
  [ "$(seconds_since_boot)" -ge "$end" ] || return
  signs=$(signs_of_life) missing='' is_certain=yes
  while read -r expected; do
    case $signs in
    *"no $expected"*) missing=${missing:-$expected} ;;
    *"$expected"*) ;;
    *) is_certain='' ;;
    esac
  done <"$trial/signs"
  [ ! -e "$trial/requested" ] || [ -e "$trial/until" ] || missing=${missing:-a login of NICO}
  if [ -z "$missing" ]; then
    [ -z "$is_certain" ] || keep_trial
    return 0
  fi
  fall_back "the host was without $missing after $seconds s"
  # The shutdown may hang too.
  sleep 120
  return "$fallen_back"
}
