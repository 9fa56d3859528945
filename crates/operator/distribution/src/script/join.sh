# shellcheck shell=sh disable=SC2154
# The side of the host that joins. Follows host.sh and hooks.sh.

# Output: needs-join: yes | no
needs_join() {
  make_work_directory
  has_hook needs-join ||
    fail "the host's system has no ${hooks#"$root"}/needs-join, so it takes no join credentials"
  answer=$(check_needs_join)
  [ "${answer%% *}" != unknown ] || fail "${answer#* }"
  echo "needs-join: $answer"
}

# usage: join_cluster CREDENTIALS
# printf is built into the shell, so the credentials are in no process's arguments and in no file.
join_cluster() {
  make_work_directory
  printf '%s' "$1" | { run_hook join 600 || fail_with_output join; } || exit
  [ "$(check_needs_join)" != yes ] ||
    fail "${hooks#"$root"}/join succeeded, but needs-join still exits with code 0"
}
