# shellcheck shell=bash
# The steps of updates.rs. The cluster staging has the node cp-01, and production has cp-02.
SOAK=150
GITEA=http://127.0.0.1:3000
BRANCH=renovate/lock-file-maintenance

forge() { gitea --work-path ~/gitea --config ~/gitea/app.ini "$@"; }
has_file() { on "$1" test -e "/etc/$2"; }
publish() { until git -C "$1" pull --quiet --rebase && git -C "$1" push --quiet; do sleep 1; done; }
promotion() { CLUSTER=production of_cluster promotion.message; }
statuses() { curl --silent --fail "$GITEA/api/v1/repos/ops/clusters/commits/$1/status" | tr '{' '\n' | grep "\"context\":\"nico/$2\""; }

start_gitea() {
    mkdir gitea
    printf '%s\n' I_AM_BEING_UNSAFE_RUNNING_AS_ROOT=true RUN_USER=root '[server]' HTTP_ADDR=127.0.0.1 "ROOT_URL=$GITEA" DISABLE_SSH=true \
        '[database]' DB_TYPE=sqlite3 '[security]' INSTALL_LOCK=true '[cron.update_checker]' ENABLED=false >gitea/app.ini
    forge web &>gitea.log &
    await curl --silent --output /dev/null $GITEA
    forge admin user create --username ops --random-password --must-change-password=false --email ops@example.com >/dev/null
    forge admin user generate-access-token --username ops --raw --scopes all | tail -n 1 >token
    echo "http://ops:$(cat token)@127.0.0.1:3000" >.git-credentials
    git config --global credential.helper store
    curl --silent --fail --output /dev/null --header "Authorization: token $(cat token)" --data name=clusters $GITEA/api/v1/user/repos
}

commit_to_apps() {
    git clone --quiet $GITEA/ops/clusters.git bot
    mkdir bot/apps
    while sleep 10; do
        date >bot/apps/version
        git -C bot add apps && git -C bot commit --quiet --message 'Update an application' && publish bot
    done
}

form() {
    start_gitea
    start_server
    await_server
    nico init clusters --cluster staging --add cp-01=10.0.0.11 --repository $GITEA/ops/clusters.git --distribution "$DISTRIBUTION"
    nico init clusters --cluster production --add cp-02=10.0.0.12 --promote-from staging
    server create secret generic forge --from-literal address=$GITEA/ops/clusters --from-file token
    sed -i -e "s/soakTime: 24h/soakTime: ${SOAK}s/; s/ignoredPaths: \[/&apps, /" -e '$a\    minHealthyTime: 5s' \
        -e '$a\  notifications: [{name: forge, type: forgejo, secretRef: {name: forge}}]' clusters/manifests/cluster*.yaml
    git -C clusters commit --quiet --all --message 'Shorten the waits'
    git -C clusters push --quiet
    nico sync enable --interval 3s --preview-branch 'renovate/*'
    await nico status staging &>/dev/null
    await says 'soaks on staging until' promotion
    nico override production --promote
    await nico status &>/dev/null
    commit_to_apps &>bot.log &
}

# Changes the flake's inputs with a script for sed, and lets Renovate find that.
update_inputs() {
    inputs=${NICO_INIT_NIXPKGS#git+file://}
    sed -i "$1" "${inputs%\?*}/flake.nix"
    git -C "${inputs%\?*}" commit --quiet --all --message 'Update'
    RENOVATE_TOKEN=$(cat token) RENOVATE_FORCE='{"schedule": ["at any time"]}' \
        renovate --platform gitea --endpoint $GITEA --binary-source global --expose-all-env --base-dir ~/renovate ops/clusters &>>renovate.log
    says "\"ref\":\"$BRANCH\"" curl --silent "$GITEA/api/v1/repos/ops/clusters/pulls?state=open" >/dev/null
    git -C clusters fetch --quiet
    git -C clusters rev-parse origin/$BRANCH >proposal
}

propose() {
    update_inputs 's|etc = parts.etc // {|& patched = "yes";|'
    await says '"status":"success"' statuses "$(cat proposal)" production/preview
    grep --quiet '1 to update' output
    page=$(grep -o 'https://[^"]*/previews/[0-9a-f]*' output)
    link=$(nico server login)
    curl --silent --insecure --cookie-jar cookies --header "Origin: ${link%/ui/*}" --data '' "$link"
    says /etc/patched curl --silent --insecure --cookie cookies "$page" >/dev/null
    says 'not installed' nico machines packages patched
}

merge() {
    start=$SECONDS
    git -C clusters pull --quiet --rebase
    git -C clusters cherry-pick "$(cat proposal)"
    publish clusters
    git -C clusters push --quiet origin :$BRANCH
    await has_file cp-01 patched
    await says 'soaks on staging until' statuses "$(git -C clusters rev-parse HEAD)" production/promotion
    nico status production || true
    since=$(CLUSTER=staging of_cluster healthySince)
    server_processes | xargs kill
    await has_exited
    start_server
    await has_file cp-02 patched
    CLUSTER=staging is healthySince "$since"
    [ $((SECONDS - start)) -ge $SOAK ]
    await says '"status":"success"' statuses "$(git -C clusters rev-parse HEAD)" production/promotion
    await nico status &>/dev/null
}

propose_mistake() {
    update_inputs 's|patched = "yes";|patched = throw "k3s_1_33 has been removed";|'
    await says '"status":"failure"' statuses "$(cat proposal)" staging/preview
    grep --quiet 'has been removed' output
}

# The commit passes the health check, and then stops Kubernetes.
fail_late() {
    script='sleep 45; while sleep 2; do systemctl stop kubelet k3s || true; done'
    (cd clusters && option late 'environment.etc.mistake.text = ""; systemd.services.mistake = { wantedBy = [ "multi-user.target" ]; script = "'"$script"'"; };')
    git -C clusters commit --quiet --all --message 'Fail late'
    publish clusters
    await says 'soaks on staging until' promotion
    due=$(date +%s --date "$(CLUSTER=production of_cluster promotion.dueAt)")
    await says 'has failed on staging' promotion
    # Staging is reconciled at least every 30 seconds.
    until [ "$(date +%s)" -gt $((due + 40)) ]; do sleep 1; done
    nico status || true
    nico history production
    says 'has failed on staging' promotion
    on cp-02 'test -e /etc/patched && ! ls /nix/var/nix/profiles/*/etc/mistake'
}
