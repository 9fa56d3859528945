name: nico gitops check
description: Checks a GitOps repository (Flux, Talos, NICO) for mistakes before they are merged
inputs:
  path:
    description: The root directory of the repository to check.
    default: .
  fail-on:
    description: "The lowest severity that fails the step: error, warning or info."
    default: warning
  arguments:
    description: Additional arguments for `nico gitops check`, such as `--baseline baseline.yaml`.
    default: ""
  sarif:
    description: A file to write a SARIF report to, for code scanning.
    default: ""
  since:
    description: The base commit of a pull request. Only new findings are reported, and they are posted with the diff.
    default: ""
  charts:
    description: Arguments that enable chart rendering for the check and the diff, such as `--pull`.
    default: ""
  token:
    description: The token for commenting on the pull request. Without one, the report appears only in the job summary.
    default: ${{ github.token }}
  nico:
    description: The path of a `nico` binary. By default, it is built from the source of this action with Cargo.
    default: ""
runs:
  using: composite
  steps:
    - name: Build nico
      if: inputs.nico == ''
      shell: bash
      run: cargo build --release --locked --package nico-cli --no-default-features --features gitops --manifest-path "$GITHUB_ACTION_PATH/Cargo.toml" --target-dir "$RUNNER_TEMP/nico"
    - name: Post findings and diff
      if: inputs.since != ''
      shell: bash
      env:
        NICO: ${{ inputs.nico || format('{0}/nico/release/nico', runner.temp) }}
        CHECK_PATH: ${{ inputs.path }}
        MORE_ARGUMENTS: ${{ inputs.arguments }}
        CHARTS: ${{ inputs.charts }}
        SINCE: ${{ inputs.since }}
        GH_TOKEN: ${{ inputs.token }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
      run: '"$GITHUB_ACTION_PATH/scripts/post-report"'
    - name: Check
      shell: bash
      env:
        NICO: ${{ inputs.nico || format('{0}/nico/release/nico', runner.temp) }}
        CHECK_PATH: ${{ inputs.path }}
        FAIL_ON: ${{ inputs.fail-on }}
        MORE_ARGUMENTS: ${{ inputs.arguments }} ${{ inputs.charts }}
        SINCE: ${{ inputs.since }}
        SARIF: ${{ inputs.sarif }}
      run: |
        read -r -a more <<<"$MORE_ARGUMENTS"
        arguments=("$CHECK_PATH" --fail-on "$FAIL_ON" "${more[@]}")
        if [ -n "$SARIF" ]; then
          # Findings are no failure yet: the annotations come next, and decide. What could not be checked is.
          status=0
          "$NICO" gitops check "${arguments[@]}" --format sarif >"$SARIF" || status=$?
          [ "$status" -lt 3 ] || exit "$status"
        fi
        "$NICO" gitops check "${arguments[@]}" ${SINCE:+--since "$SINCE"} --format github
