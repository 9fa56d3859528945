name: check
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.95-bookworm
      # The tests make hosts of namespaces. Their Pods need the controllers of the machine's root cgroup.
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - uses: taiki-e/install-action@nextest
      - run: rustup component add clippy rustfmt && git config --global safe.directory "$PWD"
      - name: Download k3s
        env:
          RELEASE: https://github.com/k3s-io/k3s/releases/download/v1.36.3%2Bk3s1
        run: |
          mkdir /opt/k3s
          cd /opt/k3s
          curl --fail --silent --show-error --location --remote-name-all "$RELEASE/k3s" "$RELEASE/sha256sum-amd64.txt"
          sha256sum --check --ignore-missing sha256sum-amd64.txt
          chmod +x k3s
      - run: .ci/run
        env:
          NICO_E2E_K3S: /opt/k3s/k3s
      - run: scripts/check-features
