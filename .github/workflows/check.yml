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
    timeout-minutes: 120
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
        run: .github/download-release k3s v1.36.3+k3s1 /opt/k3s
      - run: .ci/run
      - run: scripts/test --long --cargo-profile ci --ignore-default-filter real_k3s::a_good_commit
        env:
          NICO_E2E_K3S: /opt/k3s/k3s
      - run: .ci/long

  # The other job has only a fake nixpkgs, and evaluation cannot tell whether the kernel has a driver.
  example-flake:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: cachix/install-nix-action@v31
      - name: Download the inputs of the example flake
        run: |
          for input in nixpkgs disko; do
            url=$(nix eval --raw --file examples/flake/flake.nix "inputs.$input.url")
            cp -r "$(nix flake prefetch --json "$url" | jq -r .storePath)" "$RUNNER_TEMP/$input"
            echo "NICO_${input^^}=$RUNNER_TEMP/$input" >>"$GITHUB_ENV"
          done
      - name: Evaluate the systems, verify their units, and build the initrd modules and the disko script
        run: sudo --preserve-env=NICO_NIXPKGS,NICO_DISKO env "PATH=$PATH" scripts/check-example --build
      - name: Evaluate the host files that `nico init` generates
        # These tests cover both architectures on any host.
        if: runner.arch == 'X64'
        run: |
          rustup toolchain install 1.95 --profile minimal
          cargo +1.95 test --locked -p nico-enrolment --lib real_nixpkgs -- --ignored

  vm:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: cachix/install-nix-action@v31
        with:
          enable_kvm: true
      - run: nix flake check --print-build-logs
