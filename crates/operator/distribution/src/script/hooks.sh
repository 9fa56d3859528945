# shellcheck shell=sh disable=SC2034,SC2154
# Runs the executables with which a flake replaces or adds operations. Follows host.sh.

# For the hooks that an inspection runs.
query_timeout=5

# A dangling link counts, so that it is reported instead of ignored.
has_hook() {
  [ -e "$hooks/$1" ] || [ -L "$hooks/$1" ]
}

# usage: run_limited NAME SECONDS DESCRIPTION COMMAND...
# Writes $work/NAME.out and .err, and returns the command's exit code. After a failure, $error has
# the cause. With pipes instead of files, a process that the command leaves behind would block.
run_limited() {
  output=$work/$1 seconds=${NICO_HOOK_TIMEOUT:-$2} description=$3
  shift 3
  started=$(date +%s)
  { (umask 022 && exec timeout -k 1 "$seconds" "$@"); } >"$output.out" 2>"$output.err" && return
  exit_code=$?
  if [ "$exit_code" -ge 124 ] && [ $(($(date +%s) - started)) -ge "$seconds" ]; then
    error="$description did not finish within $seconds s"
  else
    error="$description exited with code $exit_code"
  fi
  return "$exit_code"
}

# usage: run_hook NAME SECONDS [ARGUMENT...]
run_hook() {
  hook=$1 seconds=$2
  shift 2
  if [ -f "$hooks/$hook" ] && [ -x "$hooks/$hook" ]; then
    run_limited "$hook" "$seconds" "${hooks#"$root"}/$hook" "$hooks/$hook" "$@"
    return
  fi
  : >"$work/$hook.out"
  : >"$work/$hook.err"
  error="${hooks#"$root"}/$hook is missing or not executable"
  return 126
}

# usage: fail_with_output NAME
# Fails with the error output of a command that run_limited ran, followed by $error.
fail_with_output() {
  grep -a . "$work/$1.err" >&2
  fail "$error"
}

# usage: summary NAME
# Prints $error and the last line of the error output, on one line.
summary() {
  last=$(grep -a . "$work/$1.err" | sed -n '$p' | sed 's/[^[:print:]]//g')
  printf '%s%.200s\n' "$error" "${last:+: $last}"
}

# usage: delegate NAME SECONDS [ARGUMENT...]
# If the host has this hook, runs it and ends the script with its result.
delegate() {
  has_hook "$1" || return 0
  make_work_directory
  run_hook "$@" || fail_with_output "$1"
  exit 0
}

# Prints "yes", "no" or "unknown CAUSE".
check_needs_join() {
  if ! has_hook needs-join; then
    echo no
  elif run_hook needs-join "$query_timeout"; then
    echo yes
  elif [ $? = 1 ]; then
    echo no
  else
    printf 'unknown %s\n' "$(summary needs-join)"
  fi
}
