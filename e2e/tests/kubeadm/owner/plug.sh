#!/bin/sh
# A Shelly plug for each host, as a CGI script. The scenario follows `switched-off`, and reports in `is-on`. That file is empty
# while the plug itself has no power.
host=$(echo "$PATH_INFO" | cut -d / -f 2)
cd "../plugs/$host" || exit
[ -s is-on ] || exec printf 'Status: 503 Service Unavailable\r\n\r\n'
case $QUERY_STRING in
turn=on) rm -f switched-off && while grep -q false is-on; do sleep 0.1; done ;;
turn=off) touch switched-off && while grep -q true is-on; do sleep 0.1; done ;;
esac
printf 'Content-Type: application/json\r\n\r\n{"mac": "%s", "ison": %s}' "$host" "$(cat is-on)"
