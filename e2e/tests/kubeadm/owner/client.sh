#!/usr/bin/env bash
# Writes to the API and to the StatefulSet until it is killed, and records each write that was acknowledged.
for part in certificate-authority client-certificate client-key; do
    kubectl config view --raw --output "jsonpath={..$part-data}" | base64 --decode >"$part"
done
request() { curl --silent --fail --connect-timeout 1 --max-time 5 "$@"; }

for ((write = 0; ; write++)); do
    request --output /dev/null --cacert certificate-authority --cert client-certificate --key client-key \
        --json "{\"metadata\": {\"name\": \"$write\"}}" https://10.0.0.10:6443/api/v1/namespaces/default/configmaps &&
        echo "$write" >>acknowledged-api
    [[ $(request "http://10.0.0.2{1,2}:8080/cgi-bin/write?$write") != *stored* ]] || echo "$write" >>acknowledged-db
    sleep 1
done
