# shellcheck shell=sh
for program in sudo doas; do
  if ! command -v "$program" >/dev/null; then
    echo "$program: not installed" >&2
  elif "$program" -n -- sh -c : </dev/null >/dev/null; then
    echo "$program"
    exit 0
  fi
done
exit 1
