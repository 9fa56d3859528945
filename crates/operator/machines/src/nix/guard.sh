# The guard of a host: changes it once for each attempt, and undoes what nobody confirms.
#
# usage: inspect          what the host runs, one fact a line
#        start ATTEMPT SYSTEM ACTION ROLLBACK SECONDS LIMIT FILES [DEADLINE WATCH RETURN TRIAL REBOOT RESTART]
#                         changes the host; waits until it waits for a confirmation, or is done
#        confirm ATTEMPT  keeps the change; waits until it is kept or undone
#        forget ATTEMPT   removes the record of a change that has ended
#        reboot BOOT      reboots, if the host still runs since this boot
#        booted ATTEMPT SYSTEM ROLLBACK LIMIT WATCH
#                         checks the host after the reboot that SYSTEM has waited for
#        judge BOOT VERDICT
#                         ends the trial of the system that has booted
#        deadline         does that in NICO's absence
#        login            like inspect, over a new connection; ends the wait of lockout.sh
#        await_login ATTEMPT SECONDS
#                         that wait
#        outdate …, keep_token …
#                         prepare a change; see token.sh
#        run STARTER …    the process that stays, with the arguments of `start`
#
# ACTION is switch, boot or test; ROLLBACK is yes or no; SECONDS are those to wait for a
# confirmation; LIMIT are those that a step may take; FILES is the set of files that goes with
# the system, below /var/lib/nio, or empty when the files stay as they are. DEADLINE replaces LIMIT
# for the switch to SYSTEM. WATCH is the number of seconds for which the services that it starts are
# watched. RETURN is yes if SYSTEM ran before the current one, whose update has failed. TRIAL is the
# number of seconds for a trial boot, or 0 for none. REBOOT is yes if a lock-out may end with a reboot.
# RESTART is a service that restarts with the switch and with its rollback, because a file that it reads has changed.
#
# With ROLLBACK=yes the new system is first made to run only (`test`). Profile and boot entry
# follow when it is confirmed, so that a host which is rebooted before that comes up as it was. Only a return
# may get its boot entry first.
#
# A host with etcd data does not go back to a system without Kubernetes while it is a member, nor once the new system has
# raised the version of that data.
#
# A change that the running system cannot take is for the next boot: it gets profile and boot
# entry, and nothing else is done.
#
# In memory, while a change is under way: /run/nio/activation, which is the lock as well. On
# disk, until a change is confirmed, or was undone and that was told: the record in
# /var/lib/nio/activation. It also has what is to be told of a change that was kept. Of one that
# failed and was not undone it stays until the next one. Clocks are not trusted: time is counted
# from boot.
set -u
umask 077
export LC_ALL=C HOME="${HOME:-/root}"
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/nix/var/nix/profiles/default/bin:/usr/sbin:/usr/bin:/sbin:/bin"
export PATH

profile=/nix/var/nix/profiles/system
running=/run/current-system
# Keeps the garbage collector from what the host may have to go back to.
gc_root=/nix/var/nix/gcroots/nio-before
# Protects a system that was copied or built, until its activation has ended.
built_root=/nix/var/nix/gcroots/nio-built
# Protects each system that may be the boot default without a generation, until the boot loader is installed again.
boot_roots=/nix/var/nix/gcroots/nio-boot-default
lock=/run/nio/activation
record=/var/lib/nio/activation/record
failures=/var/lib/nio/failures

busy=75 refused=74 not_started=71
others_seconds=300

# All variables that functions share, for every entry point. An unset one would end the script halfway.
init_state() {
  clear_record
  # The request.
  seconds=0 limit=600 deadline=600 watch=0 is_return=no may_reboot=no
  # The last run of switch-to-configuration.
  no_check='' logged=0 result=0 began=0 failure=''
  # The units before the change.
  ailing='' suspect='' jobs_before=''
  # The parts of the activation script that fail with the change, and without it.
  broken_parts='' ailing_parts='' again=''
  # The boot loader.
  loader='' loader_directory='' unprotected='' fallback=''
  # The wait for another process.
  turns=0 is_listening=''
}

# deploy-rs sets the profile to a directory of links to the files of the system.
profile_system() {
  if [ -e "$profile/deploy-rs-activate" ] && [ -e "$profile/nixos-version" ]; then
    dirname "$(readlink -f "$profile/nixos-version")"
  else
    readlink -f "$profile"
  fi
}

report() {
  echo "boot=$(boot_id)"
  [ ! -e "$profile" ] || echo "profile=$(profile_system)"
  [ ! -e "$running" ] || echo "current=$(readlink -f "$running")"
  [ ! -e /run/booted-system ] || echo "booted=$(readlink -f /run/booted-system)"
  link=$(readlink "$profile" 2>/dev/null)
  case $link in
  *system-[0-9]*-link)
    number=${link##*system-}
    echo "generation=${number%-link}"
    ;;
  esac
  if [ -e /run/booted-system ] && [ -e "$profile" ]; then
    if has_other_kernel "$profile"; then echo reboot=yes; else echo reboot=no; fi
    echo "awaited=$(awaited_system)"
    echo "trial=$(trial_state)"
    [ ! -e "$trial/requested" ] || echo requested=yes
  fi
  [ ! -L "$shown_files" ] || echo "files=$(readlink "$shown_files")"
  ! is_guarded || echo guard=running
  [ ! -d "$lockout" ] || echo login=awaited
  ! is_booting || echo booting=yes
  [ -z "$(outdated_token_readers)" ] || echo token=outdated
  ! has_failed "$(readlink -f "$running")" || echo failed=yes
  [ ! -r "$record" ] || sed 's/^/record./' "$record"
}

limited() {
  if command -v timeout >/dev/null 2>&1; then
    timeout -k 10 "$limit" "$@"
  else
    "$@"
  fi
}

run_logged() {
  (
    umask 022
    limited "$@"
  ) >>"$lock/log" 2>&1 </dev/null
}

# Whoever changes the host by hand meanwhile is waited for: the program in Perl did that itself, its
# successor ends with 11. That code alone proves nothing, because other errors exit with their errno.
switch_to() {
  free=$(($(seconds_since_boot) + others_seconds))
  while :; do
    : >>"$lock/log"
    logged=$(wc -c <"$lock/log")
    run_logged env NIXOS_NO_CHECK="$no_check" "$1/bin/switch-to-configuration" "$2"
    result=$?
    case $result/$2 in
    0/boot | 0/switch) rm -rf "$boot_roots" ;;
    esac
    [ "$result" = 11 ] && switch_said 'Could not acquire lock' &&
      [ "$(seconds_since_boot)" -lt "$free" ] || return "$result"
    sleep 1
    # A rollback has to return to the result of the manual change.
    if [ "$rollback/$2" = yes/test ] && [ -z "$cause" ]; then
      remember_system
      remember_units
      remember_network
    fi
  done
}

# Whether the last run of switch-to-configuration printed a line that starts with this text.
switch_said() {
  tail -c "+$((logged + 1))" "$lock/log" | grep -q "^$1"
}

# Prints the parts of the activation script that failed in the last switch. The exit code 2 says so too, but any
# failed unit replaces it with 4.
failed_parts() {
  switch_said 'Failed to run activate script' || [ "$result" = 2 ] || return 0
  tail -c "+$((logged + 1))" "$lock/log" | sed -n "s/^Activation script snippet '\(.*\)' failed.*/\1/p" | grep . || echo activate
}

has_new_failed_parts() {
  printf '%s\n' "$broken_parts" | grep . | grep -qvxF "$ailing_parts"
}

# Keeps what was said so far, for what is said later hides it: the way back says much, and
# nothing of the cause. The broken units' own logs come first; of a long log, then what failed.
keep_words() {
  [ -e "$lock/log" ] || return 0
  [ -z "$broken" ] || timeout 5 journalctl --sync 2>/dev/null
  {
    for unit in $broken; do unit_log "$unit"; done | head -n 21
    if [ "$(grep -c '' "$lock/log")" -le 20 ]; then
      cat "$lock/log"
    else
      [ -z "$script" ] || sed -n '1,/^Failed to run activate script/p' "$lock/log" | tail -n 7 | grep -iv fail
      grep -i fail "$lock/log" | head -n 8
      tail -n 12 "$lock/log" | grep -iv fail
    fi
  } >"$lock/said"
}

set_profile() {
  keep_booted_system
  run_logged nix-env -p "$profile" --set "$system"
}

# Puts the profile back, without the generation that was made meanwhile.
restore_profile() {
  made=$(readlink "$profile" 2>/dev/null)
  if [ "$made" = "$before_link" ]; then
    # An earlier rollback may have failed or been killed before it had restored the boot default.
    [ ! -e "$boot_roots" ] || restore_boot_default
    return 0
  fi
  if [ -z "$before_link" ]; then
    rm -f "$profile" "${profile%/*}/$made"
    return
  fi
  number=${before_link##*system-}
  run_logged nix-env -p "$profile" --switch-generation "${number%-link}"
  number=${made##*system-}
  mkdir -p "$boot_roots" && ln -sfn "$system" "$boot_roots/${system##*/}"
  run_logged nix-env -p "$profile" --delete-generations "${number%-link}"
  restore_boot_default
}

restore_boot_default() {
  unrestored=''
  case $(trial_phase) in armed | running) ;; *) boot_seconds=0 ;; esac
  if [ -z "$before_fallback" ]; then
    install_boot_default "$before_profile" && return
  else
    # The earlier system waits for its own trial, or has failed it.
    fallback=$before_fallback
    [ "${boot_seconds:-0}" != 0 ] && find_loader && begin_trial "$before_profile" && return
    keep_in_menu "$fallback_profile" "$fallback"
    switch_to "$fallback" boot && return
  fi
  unrestored=$(tail -c "+$((logged + 1))" "$lock/log" | grep . | tail -n 1)
  unrestored=${unrestored:-exit code $result}
}

# Makes a set the files that the host shows; none of them when it is empty.
show_files() {
  if [ -n "$1" ]; then
    note_token_readers "$1"
    ln -sfn "$1" "$shown_files.new" && mv -T "$shown_files.new" "$shown_files"
  else
    rm -f "$shown_files"
  fi
}

# Whether the host is as it was before the change.
is_back() {
  [ "$(readlink "$profile" 2>/dev/null)" = "$before_link" ] || return
  [ -z "$files" ] || [ "$(readlink "$shown_files" 2>/dev/null)" = "$files_before" ] || return
  # A reboot went back already, and what is for the next boot changed nothing yet.
  [ "$cause" = rebooted ] || is_for_next_boot || [ "$(readlink -f "$running")" = "$before" ]
}

is_for_next_boot() {
  [ "$action" = boot ] || [ -n "$deferred" ]
}

# The change failed for CAUSE, with STATUS. Goes back, if that was asked for and there is
# something to go back to; what the host runs then says whether it worked.
undo() {
  cause=$1 status=$2
  [ "$cause" != boot ] || ! switch_said 'Pre-switch checks failed' || cause=check
  keep_words
  if [ "$rollback" = no ] || must_stay; then
    [ -z "$stays" ] || make_boot_default
    fail
    return
  fi
  save rolling-back
  # A check, for example one against downgrades, must not keep the host from the system that it ran.
  no_check=1
  # First, for the system of before looks at them when it is activated.
  [ -z "$files" ] || show_files "$files_before" 2>>"$lock/log"
  restore_profile
  if [ "$cause" != rebooted ] && ! is_for_next_boot && [ -n "$before" ]; then
    switch_with_token "$before" test
    ailing_parts=$(failed_parts)
    [ "$(readlink -f "$running")" != "$before" ] || restore_units
    # Only the way back shows whether the script fails in the running system too.
    if [ "$cause/$again" = script/ ] && ! has_new_failed_parts && is_back; then
      again=yes
      return
    fi
  fi
  if is_back; then
    [ -z "$files" ] || rm -rf "${shown_files%/*}/$files"
    note_broken_units
    save rolled-back
  else
    tail -n 10 "$lock/log" >>"$lock/said"
    fail
  fi
}

# Ends a change that failed and was not undone.
fail() {
  [ "$(readlink -f "$running")" != "$system" ] || note_failure "$system"
  note_broken_units
  save failed
}

# Lets the new system run, by ACTION. Fails when that has to be undone, and sets why: `cause` and
# `status`. Else `status` is what was not perfect, and `deferred` says that it has to wait.
activate() {
  late=''
  wait_for_boot || late=yes
  remember_units
  remember_network
  began=$(seconds_since_boot)
  step_limit=$limit limit=$deadline
  switch_with_token "$system" "$1"
  status=$?
  limit=$step_limit
  broken_parts=$(failed_parts)
  [ -z "$broken_parts" ] || script=failed
  # What the change newly wants is not started by a boot that goes on for ever.
  [ -z "$late" ] || systemctl start --no-block default.target 2>>"$lock/log"
  cause=switch
  case $status in
  # 2: a part of the activation script failed, and all else was done. 4: a unit fails.
  0 | 2) ;;
  4) has_systemd || return ;;
  # It timed out, most likely while it waited for one of these.
  124 | 137)
    broken=$(hanging_units)
    return 1
    ;;
  *)
    is_refused "$status" || return
    deferred=yes cause=''
    return
    ;;
  esac
  watch_started_services "$began" "$watch"
  compare_units "$began"
  cause=units
  [ -z "$broken" ] || return
  cause=script
  # Undoing a return would bring back the system that has failed.
  [ "$is_return" = yes ] || ! has_new_failed_parts || return
  cause=''
  [ "$status" != 0 ] || status=''
}

# Whether the running system cannot take the new one: the checks before a switch say so, or it
# has another kind of `init`. Programs from before there were such checks do not know `check`.
is_refused() {
  [ "$(readlink -f "$running")" = "$before" ] && [ "$before" != "$system" ] || return
  [ "$1" != 100 ] || return 0
  [ "$1" = 1 ] || return
  limited "$system/bin/switch-to-configuration" check >"$lock/check" 2>&1 </dev/null
  [ $? = 1 ] && ! grep -qi '^usage' "$lock/check"
}

inhibitors() {
  cat "$1/switch-inhibitors" 2>/dev/null
}

# Ends with a record only when there is something to tell.
finish() {
  note_unbooted
  unmount_tokens
  is_for_next_boot || rm -f "$failures"
  if [ -n "$status$failing$deferred$untried" ]; then save kept; else remove_record; fi
}

# Makes the change last.
commit() {
  if [ "$action" != test ]; then
    save committing
    set_profile || {
      undo profile $?
      return
    }
    install_boot_default "$system" || {
      undo boot $?
      return
    }
  fi
  finish
}

# Makes the system of a return the boot default before its switch, so that a power cut does not bring back the one that has failed.
# Another kernel needs its trial. The root stays, so that undoing the return restores the boot default.
preselect_return() {
  [ "$rollback/$action" = yes/switch ] && [ ! -d "$trial" ] && is_known_return || return 0
  ! has_other_kernel "$system" "$before_profile" || return 0
  mkdir -p "$boot_roots" && ln -sfn "$system" "$boot_roots/${system##*/}" &&
    run_logged env NIXOS_NO_CHECK="$no_check" "$system/bin/switch-to-configuration" boot
}

has_booted_into_return() {
  [ "$is_return" = yes ] && [ "$state" != rolling-back ] && [ "$boot" != "$(boot_id)" ] &&
    [ "$(readlink -f "$running")" = "$system" ]
}

# Ends what a guard has left that was killed, or whose host was rebooted.
recover() {
  load && ! is_settled || return 0
  use_programs_of_before
  if [ "$state" = committing ] && { is_for_next_boot || [ "$(readlink -f "$running")" = "$system" ]; }; then
    commit
  elif has_booted_into_return; then
    commit
  elif [ "$boot" = "$(boot_id)" ]; then
    undo killed ''
  else
    undo rebooted ''
  fi
}

# The new system may take away the programs that are needed to go back.
use_programs_of_before() {
  [ -z "$before" ] || PATH=$before/sw/bin:$PATH
}

# Records the system to which a rollback returns.
remember_system() {
  before=$(readlink -f "$running") && [ -e "$running" ] || before=''
  before_profile=$(readlink -f "$profile") && [ -e "$profile" ] || before_profile=''
  before_link=$(readlink "$profile" 2>/dev/null)
  before_fallback=$([ -z "$(trial_state)" ] || readlink -e "$fallback_profile")
  etcd_before=$(etcd_version)
  use_programs_of_before
  save activating && { [ -z "$before" ] || ln -sfn "$before" "$gc_root"; }
}

change() {
  [ -n "$(trial_state)" ] || end_trial
  boot=$(boot_id) untried=''
  files_before=$(readlink "$shown_files" 2>/dev/null)
  cause='' status='' deferred='' failing='' broken='' stays='' failure='' script='' lost='' unrestored='' leftovers=''
  rm -f "$lock/log" "$lock/said" "$lock/active"
  rm -rf "$lockout" "$lock/network"
  {
    remember_system && { [ -z "$files" ] || show_files "$files"; }
  } 2>"$lock/refused" || return
  rm "$lock/refused"
  unmount_tokens
  # A change of the inhibitors needs a reboot in either direction.
  no_check=''
  [ "$is_return" != yes ] || [ "$(inhibitors "$before")" != "$(inhibitors "$system")" ] || no_check=1
  if [ "$rollback" = no ] && [ "$action" != test ]; then
    set_profile || {
      undo profile $?
      return
    }
  fi
  preselect_return
  if [ "$action" != boot ]; then
    now=test
    [ "$rollback" = yes ] || now=$action
    if ! activate "$now"; then
      if [ "$rollback" = no ] || ! contains 'units script' "$cause" || ! would_abandon_etcd "$before"; then
        undo "$cause" "$status"
        return
      fi
      # The system is going to stay, unless its failure has locked the host out.
      failure=$cause
    fi
    [ -z "$status" ] || keep_words
  fi
  if [ -n "$deferred" ] && [ "$action" = test ]; then
    # There is no way to try it, and nothing to go back from.
    [ -z "$files" ] || show_files "$files_before" 2>>"$lock/log"
    cause=refused
    save failed
    return
  fi
  if [ "$rollback" = no ]; then
    if is_for_next_boot; then
      switch_to "$system" boot || {
        undo boot $?
        return
      }
    fi
    [ "$action" = test ] || end_trial
    finish
    return
  fi
  : >"$lock/pending"
  save waiting || {
    undo record ''
    return
  }
  end=$(($(seconds_since_boot) + seconds))
  latest=$((end + peer_seconds)) turns=0
  listen confirmation
  notify progress
  # Of a confirmation and the end of the wait, one can take the file away.
  until [ -e "$lock/confirmed" ]; do
    if [ "$(seconds_since_boot)" -ge "$end" ]; then
      # Undoing a return would bring back the system that has failed.
      if is_safe_return && mv "$lock/pending" "$lock/confirmed" 2>/dev/null; then
        break
      elif [ "$end" -lt "$latest" ] && holds_quorum; then
        end=$(($(seconds_since_boot) + 10))
      elif mv "$lock/pending" "$lock/expired" 2>/dev/null; then
        undo not-confirmed ''
        return
      fi
    fi
    block
  done
  # Some units take a moment to fail.
  if ! is_for_next_boot; then
    [ -n "$failure" ] || compare_units "$began"
    [ -z "$failure$broken" ] || {
      undo "${failure:-units}" "$status"
      return
    }
  fi
  commit
}

run() {
  # Another process may just be finding out that the lock is not free.
  until take_over "$1"; do
    [ "$(holder)" = "$1" ] || exit 0
    pause
  done
  notify progress
  limit=$7
  recover
  if [ "$attempt" != "$2" ]; then
    attempt=$2 system=$3 action=$4 rollback=$5 seconds=$6 files=$8
    deadline=${9:-$limit} watch=${10:-0} is_return=${11:-no} boot_seconds=${12:-0} may_reboot=${13:-no}
    restarts=${14-}
    if [ "$action" = booted ]; then check_boot && remove_stale_links ''; else change; fi
    [ -z "$again" ] || change
    expect_login
  fi
  if [ -e "$lock/refused" ]; then
    # Nothing was changed. Whoever started this reads why, and cleans up.
    exit
  fi
  release
}

# Starts the process that stays, out of reach of the end of this session.
# usage: launch DIRECTORY DESCRIPTION ARGUMENT...
launch() {
  name=nio-${1##*/} description=$2 program=$1/guard
  shift 2
  set -- "$(command -v sh)" "$program" "$@"
  if [ -d /run/systemd/system ] && command -v systemd-run >/dev/null 2>&1 &&
    systemd-run --quiet --collect --no-ask-password --unit="$name" \
      --description="$description" \
      --property=TimeoutStopSec=5 "$@" </dev/null >/dev/null 2>&1; then
    return
  fi
  if command -v setsid >/dev/null 2>&1; then
    setsid "$@" </dev/null >/dev/null 2>&1 &
  else
    nohup "$@" </dev/null >/dev/null 2>&1 &
  fi
}

# The record alone does not tell: that of a guard that was killed says so until the next one writes it.
is_waiting() {
  [ -e "$lock/pending" ] && load && [ "$state" = waiting ]
}

# Waits for the guard: until it waits for a confirmation, or has ended.
follow() {
  turns=0
  listen progress
  while is_guarded; do
    if [ "$1" = waiting ] && is_waiting; then
      break
    fi
    block
  done
  if [ -e "$lock/refused" ] && ! is_guarded; then
    cat "$lock/refused" >&2
    release
    # A record that was begun says nothing that is true.
    if load && [ "$state" = activating ]; then remove_record; else rm -f "$record.new"; fi
    exit "$refused"
  fi
}

start() {
  if load && [ "$attempt" = "$1" ] && { is_settled || is_guarded; }; then
    follow waiting
    report
    return
  fi
  end=$(($(seconds_since_boot) + 10))
  until acquire; do
    if load && [ "$attempt" = "$1" ]; then
      follow waiting
      report
      return
    fi
    [ "$(seconds_since_boot)" -lt "$end" ] || exit "$busy"
    pause
  done
  printf '%s\n' "$guard" >"$lock/guard" || {
    release
    exit "$refused"
  }
  me=$(holder)
  mkfifo "$lock/progress" "$lock/confirmation" 2>/dev/null
  launch "$lock" 'Activation of a NixOS configuration, undone unless confirmed' run "$me" "$@"
  listen progress
  end=$(($(seconds_since_boot) + 30))
  while [ "$(holder)" = "$me" ]; do
    if [ "$(seconds_since_boot)" -ge "$end" ]; then
      release
      exit "$not_started"
    fi
    block
  done
  follow waiting
  report
}

confirm() {
  if load && [ "$attempt" = "$1" ] && ! is_settled; then
    if is_guarded; then
      follow waiting
      mv "$lock/pending" "$lock/confirmed" 2>/dev/null && notify confirmation
      follow end
    else
      # Whoever was to wait for this is dead: what it began is ended first.
      start "$attempt" "$system" "$action" "$rollback" 0 "$2" "$files" >/dev/null
    fi
  fi
  report
}

init_state
case ${1-} in
inspect | login)
  [ "$1" = inspect ] || end_lockout
  note_login
  report
  ;;
judge) ("$@") && report ;;
start | confirm | run | deadline | await_login | outdate | keep_token) "$@" ;;
booted)
  if load && [ "$state" = kept ]; then remove_record; fi
  start "$2" "$3" booted "$4" 0 "$5" '' "$5" "$6"
  ;;
forget)
  if load && [ "$attempt" = "$2" ] && is_settled; then remove_record; fi
  ;;
reboot)
  if [ "$(boot_id)" = "$2" ]; then
    problem=$(unlock_problem)
    [ -z "$problem" ] || { echo "$problem" >&2 && exit 1; }
    note_requested_reboot
    reboot_now
  fi
  ;;
esac
