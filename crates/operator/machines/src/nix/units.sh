# The units of a host: whether it has booted, and which of them an activation broke.
#
# NixOS's verdict over an activation is one over all units of the host, at one moment. So a unit
# whose disk is away would undo every change, and a crash loop would at some times and not at
# others. Here a change answers for those units only that did not fail before it, and a unit that
# is started again gets the time to come up, or not to.
#
# Read before the guard, whose `pause` and `seconds_since_boot` it uses. Without systemd nothing
# is known of units, and the word of NixOS counts.

# How long a boot is waited for.
booting_seconds=300
# A unit that crashed counts as up once it has been active for this long.
steady_seconds=15
# A unit may crash for this long after the activation. A later crash is a crash loop.
crash_seconds=25
# A unit may take this long to become active.
start_seconds=180
# One that was started again within this time crashes now and then.
lately_seconds=600

has_systemd() {
  [ -d /run/systemd/system ] && command -v systemctl >/dev/null 2>&1
}

is_booting() {
  has_systemd || return
  case $(systemctl is-system-running 2>/dev/null) in
  initializing | starting) ;;
  *) return 1 ;;
  esac
}

# An activation starts what the active targets want. During the boot they are not active, and the
# boot itself knows only what was wanted when it began. Fails when it does not end.
wait_for_boot() {
  end=$(($(seconds_since_boot) + booting_seconds))
  while is_booting; do
    [ "$(seconds_since_boot)" -lt "$end" ] || return
    sleep 1
  done
}

clear_properties() {
  Id='' LoadState='' ActiveState='' SubState='' Type='' TriggeredBy='' Result=success
  ExecMainStatus=0 NRestarts=0 InactiveExitTimestampMonotonic=0 ActiveEnterTimestampMonotonic=0
}

# Prints the units that may be unhealthy, as STATE NAME SECONDS:
#   failed
#   waiting    for its next start after an error
#   starting   a service that has been activating for SECONDS
#   restarted  active for SECONDS, after systemd restarted it or after it was `suspect`
# A unit without a unit file is left over from another system, such as one that was rolled back.
unwell_units() {
  has_systemd || return 0
  now=$(seconds_since_boot)
  properties=Id,LoadState,ActiveState,SubState,Type,TriggeredBy,Result,ExecMainStatus,NRestarts
  properties=$properties,InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic
  # A systemd that does not answer counts as a failure of its own unit.
  shown=$(show_busy_units || { sleep 3 && show_busy_units; }) || { echo 'failed init.scope 0' && return; }
  printf '%s\n\n' "$shown" | {
    clear_properties
    while IFS= read -r line; do
      case $line in
      ?*=*)
        # shellcheck disable=SC2034
        value=${line#*=}
        eval "${line%%=*}=\$value"
        ;;
      *)
        print_unit
        clear_properties
        ;;
      esac
    done
  }
}

# systemd takes long to describe a unit, and most are devices, mounts and slices.
show_busy_units() {
  systemctl show --no-pager --state=failed,activating,deactivating,running --property="$properties" '*' 2>/dev/null
}

print_unit() {
  case $LoadState/$ActiveState/$SubState/$Id in
  not-found/*) ;;
  */failed/*) printf 'failed %s 0\n' "$Id" ;;
  */*/auto-restart*)
    [ "$ExecMainStatus/$Result" = 0/success ] || printf 'waiting %s 0\n' "$Id"
    ;;
  */deactivating/*.service) [ "$Result" = success ] || printf 'waiting %s 0\n' "$Id" ;;
  */activating/*.service)
    # A job such as a backup is activating for as long as it works. The activation itself has
    # waited for the oneshot units that the system depends on.
    case $NRestarts/$Type/$TriggeredBy in 0/oneshot/* | 0/*.timer*) return ;; esac
    printf 'starting %s %s\n' "$Id" $((now - InactiveExitTimestampMonotonic / 1000000))
    ;;
  */active/running/*.service)
    # Each activation resets NRestarts, which can hide a crash loop for a moment.
    [ "$NRestarts" != 0 ] || contains "$suspect" "$Id" || return
    printf 'restarted %s %s\n' "$Id" $((now - ActiveEnterTimestampMonotonic / 1000000))
    ;;
  esac
}

# Whether a unit ended with an error within the last seconds. One that is started again each time
# that its work is done is well.
crashed_within() {
  [ -n "$(last_failure "$1" "$2")" ]
}

# Prints systemd's journal entry about the last failure of UNIT within SECONDS.
last_failure() {
  unit_failure=d9b373ed55a64feb8242e02dbe79a49c
  journalctl --quiet --boot --no-pager --output=export --since="-$2s" --reverse \
    "UNIT=$1" "MESSAGE_ID=$unit_failure" 2>/dev/null | sed '/^$/q'
}

# Prints the last lines that a unit itself logged: those of the run that failed, since a crash
# loop may already have begun its next run.
unit_log() {
  run=$(last_failure "$1" "$lately_seconds" | sed -n 's/^INVOCATION_ID=//p')
  # A busy journald credits the last lines of a run to the next one, but keeps them in their stream.
  stream=$(journalctl --quiet --boot --no-pager --output=export --lines=1 "_SYSTEMD_INVOCATION_ID=$run" 2>/dev/null |
    sed -n 's/^_STREAM_ID=/+ &/p')
  for match in ${run:+"_SYSTEMD_INVOCATION_ID=$run $stream"} "_SYSTEMD_UNIT=$1"; do
    # shellcheck disable=SC2086
    lines=$(journalctl --quiet --boot --no-pager --output=cat --lines=2000 $match 2>/dev/null)
    [ -n "$lines" ] || continue
    printf '%s logged:\n' "$1"
    # k3s logs its whole shutdown after the error that has caused it.
    fatal=$(printf '%s\n' "$lines" | grep -E '^(Error|panic): |level=fatal' | tail -n 1)
    [ "$match" != "_SYSTEMD_UNIT=$1" ] || fatal=
    lines=$(printf '%s\n' "$lines" | tail -n 6)
    case $lines in
    *"$fatal"*) printf '%s\n' "$lines" ;;
    *) printf '%s\n' "$fatal" "$lines" | sed 2d ;;
    esac
    return
  done
}

contains() {
  case " $1 " in *" $2 "*) ;; *) return 1 ;; esac
}

# Sets `ailing`: the units that fail, or crash now and then, before the change. Those that an
# earlier attempt broke are `suspect` instead: they excuse nothing, and have to become steady.
remember_units() {
  ailing='' suspect=''
  while read -r state unit up; do
    case $state in
    '') continue ;;
    starting)
      [ "$up" -ge "$start_seconds" ] || crashed_within "$unit" "$lately_seconds" || continue
      ;;
    restarted)
      [ "$up" -lt "$lately_seconds" ] && crashed_within "$unit" "$lately_seconds" || continue
      # An old crash is no excuse for a change to a unit that has recovered since.
      [ "$up" -lt "$steady_seconds" ] || is_unchanged "$unit" || continue
      ;;
    esac
    if was_broken "$unit"; then suspect="$suspect $unit"; else ailing="$ailing $unit"; fi
  done <<END
$(unwell_units)
END
  jobs_before=$(running_jobs)
  wanted_units | while read -r unit _; do
    contains "$ailing$suspect" "$unit" || echo "$unit"
  done >"$lock/active"
}

# Prints the active services and sockets that a target needs, as NAME SUB-STATE SECOND, where SECOND
# is that of their start, counted from the boot.
wanted_units() {
  has_systemd || return 0
  properties=Id,ActiveState,SubState,WantedBy,RequiredBy,ActiveEnterTimestampMonotonic
  { systemctl show --no-pager --state=active --property="$properties" '*.service' '*.socket' 2>/dev/null && echo; } | {
    is_wanted=''
    while IFS= read -r line; do
      case $line in
      WantedBy=*.target* | RequiredBy=*.target*) is_wanted=yes ;;
      Id=*) Id=${line#*=} ;;
      ActiveState=*) ActiveState=${line#*=} ;;
      SubState=*) SubState=${line#*=} ;;
      ActiveEnter*=*) entered=${line#*=} ;;
      '')
        [ -z "$is_wanted" ] || [ "$ActiveState" != active ] || echo "$Id $SubState $((entered / 1000000))"
        is_wanted=''
        ;;
      esac
    done
  }
}

running_jobs() {
  has_systemd || return 0
  systemctl list-jobs --no-legend --no-pager --full 2>/dev/null | while read -r _ unit _ job_state _; do
    [ "$job_state" != running ] || printf ' %s' "$unit"
  done
}

# Prints the units that the activation is still starting or stopping.
hanging_units() {
  for unit in $(running_jobs); do
    contains "$jobs_before" "$unit" || printf ' %s' "$unit"
  done
}

# Waits until the services that were started since BEGAN have run for SECONDS, so that `compare_units`
# sees a first crash that comes late. usage: watch_started_services BEGAN SECONDS
watch_started_services() {
  [ "$2" -gt 0 ] || return 0
  last=$(wanted_units | sed -n 's/^[^ ]*\.service running //p' | sort -n | tail -n 1)
  [ "${last:--1}" -ge "$1" ] || return 0
  while [ "$(seconds_since_boot)" -le $((last + $2)) ]; do sleep 0.5; done
}

# After a rollback, starts the units that were active before the change and are not now: a switch that
# stops halfway leaves them stopped. Sets `lost` to those that do not come back.
restore_units() {
  [ -s "$lock/active" ] || return 0
  restored=$(seconds_since_boot)
  lost=$(lost_units)
  [ -n "$lost" ] || return 0
  systemctl daemon-reload
  # shellcheck disable=SC2086
  timeout "$crash_seconds" systemctl start $lost 2>>"$lock/log"
  # A simple service counts as started before it has had the time to fail.
  while sleep 1 && lost=$(lost_units) && [ -n "$lost" ]; do
    # shellcheck disable=SC2086
    systemctl is-active $lost | grep -qvxE 'failed|inactive' &&
      [ "$(seconds_since_boot)" -lt $((restored + crash_seconds)) ] || break
  done
  for unit in $lost; do unit_log "$unit"; done | head -n 14 >>"$lock/said"
}

lost_units() {
  active=$(wanted_units | cut -d ' ' -f 1 | tr '\n' ' ')
  crashing=$(unwell_units | while read -r state unit up; do
    [ "$state" = restarted ] && [ "$up" -lt "$steady_seconds" ] &&
      crashed_within "$unit" "$steady_seconds" && printf ' %s' "$unit"
  done)
  while read -r unit; do
    contains "$active" "$unit" && ! contains "$crashing" "$unit" || printf ' %s' "$unit"
  done <"$lock/active"
}

# Whether a unit has the same definition in both systems.
is_unchanged() {
  [ "$(unit_files "$before" "$1")" = "$(unit_files "$system" "$1")" ]
}

unit_files() {
  cat "$1/etc/systemd/system/$2" "$1/etc/systemd/system/$2.d"/* 2>/dev/null
}

# Whether a unit that is `starting` or `restarted` since SECONDS has yet to prove that it works
# after a change that began CHANGE seconds ago. usage: is_unsteady STATE UNIT SECONDS CHANGE
is_unsteady() {
  case $1 in
  starting) [ "$3" -le "$4" ] || contains "$suspect" "$2" ;;
  restarted)
    [ "$3" -lt "$steady_seconds" ] && { contains "$suspect" "$2" || crashed_within "$2" "$4"; }
    ;;
  esac
}

# Sets `broken`: the units that fail since the change that began at that second after the boot;
# and `failing`: those that still do.
compare_units() {
  began=$1
  compared=$(seconds_since_boot)
  while :; do
    broken='' failing='' unsteady=''
    moment=$(seconds_since_boot)
    waited=$((moment - compared))
    while read -r state unit up; do
      [ -n "$state" ] && is_unsteady "$state" "$unit" "$up" $((moment - began + 1)) || continue
      if contains "$ailing" "$unit"; then
        failing="$failing $unit"
      elif is_given_up "$state" "$unit" "$waited"; then
        broken="$broken $unit"
      else
        unsteady="$unsteady $unit"
      fi
    done <<END
$(unwell_units)
END
    [ -n "$unsteady" ] && [ -z "$broken" ] || break
    sleep 1
  done
  add_refused_units
}

# Whether an unsteady unit has had its time. usage: is_given_up STATE UNIT SECONDS-WAITED
is_given_up() {
  case $1 in
  failed) return 0 ;;
  waiting) [ "$3" -lt "$crash_seconds" ] || return 0 ;;
  starting) [ "$3" -lt "$start_seconds" ] || return 0 ;;
  restarted) [ "$3" -lt $((start_seconds + steady_seconds)) ] || return 0 ;;
  esac
  [ "$3" -gt "$crash_seconds" ] && crashed_within "$2" $(($3 - crash_seconds))
}

# Adds the units that systemd would not start, which are not `failed`: for something that they
# need is not there. Where that failed before, going back does not help.
add_refused_units() {
  has_systemd || return 0
  jobs='s/^Failed to \(start\|restart\|reload\) \([^ :]*\.[a-z]*\).*/\1 \2/p
    s/^A dependency job for \([^ ]*\) failed.*/start \1/p'
  while read -r job unit; do
    [ -n "$unit" ] && ! contains "$ailing$broken" "$unit" || continue
    [ "$job" = reload ] || ! systemctl --quiet is-active "$unit" || continue
    for needed in $(systemctl show --property=Requires,Requisite,BindsTo --value "$unit"); do
      ! contains "$ailing" "$needed" || continue 2
    done
    broken="$broken $unit"
  done <<END
$(sed -n "$jobs" "$lock/log")
END
}
