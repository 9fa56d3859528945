name: nico check
description: Checks a GitOps repository (Flux, Talos, NICO) before it is merged
inputs:
  path:
    description: The root of the repository that is checked.
    default: .
  fail-on:
    description: "The least severity that fails the step: error, warning or info."
    default: warning
  arguments:
    description: More arguments of `nico check`, such as `--baseline baseline.yaml`.
    default: ""
  sarif:
    description: A file that also gets the report as SARIF, for code scanning.
    default: ""
  since:
    description: The base commit of a pull request. Only what the change adds is reported, and posted with its diff.
    default: ""
  charts:
    description: Arguments that render charts, for the check and the diff, such as `--pull`.
    default: ""
  token:
    description: Writes the comment on the pull request. Without one, only the summary of the job has the report.
    default: ${{ github.token }}
  nico:
    description: The program. Built from the source of this action, with cargo, where it is not given.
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
          "$NICO" check "${arguments[@]}" --format sarif >"$SARIF" || status=$?
          [ "$status" -lt 3 ] || exit "$status"
        fi
        "$NICO" check "${arguments[@]}" ${SINCE:+--since "$SINCE"} --format github
