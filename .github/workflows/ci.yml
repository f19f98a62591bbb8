# Runs each section of .ci/run as a separate job.
# Pushes and pull requests run the gate. Nightly and manual runs are the release and compatibility runs, and exploration.
# Shared runners are not idle, so no job runs `.ci/run --timing`.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

env:
  FULL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '1' || '' }}

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      sections: ${{ steps.list.outputs.sections }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - id: list
        run: |
          if [ -n "$FULL" ]; then runs=(release compatibility); else runs=(''); fi
          sections=$(for run in "${runs[@]}"; do
            .ci/run ${run:+"--$run"} --list | jq --raw-input --arg run "$run" '{run: $run, section: .}' || exit
          done | jq --slurp --compact-output .)
          echo "sections=$sections" >>"$GITHUB_OUTPUT"

  section:
    name: ${{ matrix.section }}${{ matrix.run && format(' ({0})', matrix.run) }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ contains(fromJSON('["histories", "simulator"]'), matrix.section) && 185 || 65 }}
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.sections) }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The compatibility run installs earlier releases from the history.
          fetch-depth: ${{ matrix.run == 'compatibility' && '0' || '1' }}
      # This Node only runs npm. The tests run on the version that package.json pins.
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-go@v6
        with:
          go-version: '1.24'
          cache: false
      # The suites keep Apache's servers and the built clients here, and build again what is out of date.
      - uses: actions/cache@v4
        with:
          path: .cache
          key: e2e${{ matrix.run }}-${{ matrix.section }}-${{ hashFiles('e2e/**') }}
          restore-keys: e2e${{ matrix.run }}-${{ matrix.section }}-
      - if: ${{ contains(fromJSON('["cli", "containers", "junit", "kubernetes", "monitoring"]'), matrix.section) }}
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run ${RUN:+"--$RUN"} "$SECTION"
        env:
          RUN: ${{ matrix.run }}
          SECTION: ${{ matrix.section }}

  # A failure here is a new finding, not a regression of the commit.
  explore:
    if: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-go@v6
        with:
          go-version: '1.24'
          cache: false
      - run: .ci/run --explore

  # The suites use podman and a local base image. This job uses Docker, the official base image and kind.
  docker-and-kind:
    if: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    env:
      APOGEE_IMAGE: apogee:ci
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --tag "$APOGEE_IMAGE" .
      - name: Run the Compose files
        run: |
          for file in deploy/compose/single.yaml e2e/containers/drop-in.yaml; do
            compose=(docker compose --file "$file")
            "${compose[@]}" up --no-build --wait --wait-timeout 180 || { "${compose[@]}" logs; exit 1; }
            "${compose[@]}" exec -T apogee sh tools.sh org.apache.rocketmq.example.quickstart.Producer | grep -c SEND_OK
            "${compose[@]}" exec -T apogee apogee consume TopicTest --group ci --from first --max 1000 --timeout 60s | wc -l
            "${compose[@]}" down --volumes
          done
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          cluster_name: apogee
      - name: Install and upgrade the chart
        run: |
          kind load docker-image "$APOGEE_IMAGE" --name apogee
          values=image.tag=ci,broker.resources.requests.cpu=100m
          helm install mq deploy/helm/apogee --set "$values" --wait --timeout 10m
          helm test mq
          helm upgrade mq deploy/helm/apogee --set "$values" --set broker.config.fileReservedTime=24 --wait --timeout 15m
          helm test mq
      - if: ${{ failure() }}
        run: |
          kubectl describe pods
          kubectl logs --selector app.kubernetes.io/instance=mq --all-containers --prefix --tail 200

  coverage:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      - run: npm run coverage
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: coverage
          path: coverage/lcov.info
          if-no-files-found: error
