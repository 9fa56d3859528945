# What a host knows of a change that is under way: who is at it, and how far it came.
#
# Read before the guard, whose places these functions use. The lock is a directory in memory with
# the identity of its holder; the record is a file on disk.

boot_id() {
  read -r id </proc/sys/kernel/random/boot_id && echo "$id"
}

seconds_since_boot() {
  read -r up _ </proc/uptime
  echo "${up%%.*}"
}

# Often while it is likely to be over soon, and rarely later.
pause() {
  turns=$((turns + 1))
  if [ "$turns" -lt 60 ]; then nap=0.05; else nap=0.3; fi
  sleep "$nap" 2>/dev/null || sleep 1
}

# usage: listen PIPE
# A pipe keeps a notification only while it is open, so this comes before the test of what is awaited.
listen() {
  is_listening=''
  [ -p "$lock/$1" ] && command exec 8<>"$lock/$1" && is_listening=yes
}

# Waits for a notification. The other side may have been killed, so the wait ends after a second.
block() {
  [ -n "$is_listening" ] && { timeout 1 head -c 1 <&8 >/dev/null 2>&1 || [ $? = 124 ]; } || pause
}

notify() {
  [ ! -p "$lock/$1" ] || echo 1<>"$lock/$1"
}

# The moment at which a process started: with it, a pid names one process. Fails when there is
# no such process, or it ended and was not reaped yet.
started_at() {
  { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086
  set -- ${stat##*) }
  [ "$1" != Z ] || return 1
  shift 19
  echo "$1"
}

# Whether the process of this identity, "PID START", runs.
is_running() {
  # shellcheck disable=SC2086
  set -- $1
  [ $# = 2 ] && [ "$(started_at "$1")" = "$2" ]
}

holder() {
  { read -r identity <"$lock/holder"; } 2>/dev/null && echo "$identity"
}

is_guarded() {
  is_running "$(holder)"
}

hold() {
  echo "$$ $(started_at $$)" >"$lock/holder.new" && mv "$lock/holder.new" "$lock/holder"
}

# Takes the lock over from a holder that this process was told of or that is dead. Of several
# that try at once, one succeeds.
take_over() {
  mkdir "$lock/handover" 2>/dev/null || return 1
  if [ "$(holder)" = "$1" ]; then hold; else false; fi
  set -- $?
  rmdir "$lock/handover"
  return "$1"
}

# Takes the lock. Fails when a live process has it.
acquire() {
  mkdir -p "${lock%/*}"
  if mkdir "$lock" 2>/dev/null; then
    hold
    return
  fi
  # Its holder may be about to write who it is, or be dead and have left it half taken over.
  if [ ! -e "$lock/holder" ] || [ -e "$lock/handover" ]; then
    sleep 1
    is_guarded || rmdir "$lock/handover" 2>/dev/null
  fi
  last=$(holder)
  ! is_running "$last" && take_over "$last" &&
    rm -f "$lock/pending" "$lock/confirmed" "$lock/expired" "$lock/refused" "$lock/log" \
      "$lock/said"
}

release() {
  rm -f "$gc_root"
  [ "$(readlink "$built_root")" != "$system" ] || rm -f "$built_root"
  listen progress
  rm -rf "$lock"
  rmdir "${lock%/*}" 2>/dev/null
  [ -z "$is_listening" ] || echo >&8
}

remove_record() {
  directory=${record%/*}
  rm -rf "$directory" || return
  # Host files and the list of failures keep the parent.
  rmdir "${directory%/*}" 2>/dev/null || true
}

record_fields='attempt system action rollback boot before before_link before_profile files files_before state cause status'
record_fields="$record_fields deferred failing broken stays script lost unrestored boot_seconds untried leftovers before_fallback"
record_fields="$record_fields etcd_before restarts is_return"

clear_record() {
  for name in $record_fields; do eval "$name="; done
}

# Writes the record, as a whole and so that a power cut does not take it away.
save() {
  state=$1
  directory=${record%/*}
  (umask 022 && mkdir -p "${directory%/*}") && mkdir -p "$directory" || return
  {
    for name in $record_fields; do
      eval "printf '%s=%s\n' $name \"\$$name\""
    done
    if [ -e "$lock/said" ]; then
      sed 's/^/said=/' "$lock/said"
    elif [ -e "$lock/log" ]; then
      tail -n 20 "$lock/log" | sed 's/^/said=/'
    fi
  } | cat >"$record.new" && mv "$record.new" "$record" &&
    { sync "$record" "$directory" 2>/dev/null || sync; }
}

# Reads the record into variables. Fails when there is none.
load() {
  clear_record
  [ -r "$record" ] || return 1
  while IFS= read -r line; do
    value=${line#*=}
    ! contains "$record_fields" "${line%%=*}" || eval "${line%%=*}=\$value"
  done <"$record"
}

is_settled() {
  [ "$state" = rolled-back ] || [ "$state" = failed ] || [ "$state" = kept ]
}

# The list of failures outlives the record, until an activation succeeds. A line is SYSTEM UNIT
# for a unit that an attempt broke, or SYSTEM alone for a system that failed and stayed.

was_broken() {
  [ -r "$failures" ] && contains "$(tr '\n' ' ' <"$failures")" "$1"
}

# Whether this system failed on the host, and no activation has succeeded since.
has_failed() {
  [ -n "$1" ] && grep -qsxF "$1" "$failures"
}

note_failure() {
  grep -qsxF "$1" "$failures" || printf '%s\n' "$1" >>"$failures"
}

# Notes the units that this attempt broke, unless they left with its system.
note_broken_units() {
  for unit in $broken; do
    [ "$(systemctl show --property=LoadState --value "$unit")" = not-found ] ||
      note_failure "$system $unit"
  done
}
