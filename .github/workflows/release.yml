# Builds the archives for a release tag, and runs the smoke test from each on its real platform. It publishes nothing:
# the archives are kept as an artifact of the run.
name: Release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  archives:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      - run: npm run build:archives
      - uses: actions/upload-artifact@v4
        with:
          name: archives
          path: dist/archives
          if-no-files-found: error

  smoke:
    name: smoke (${{ matrix.platform }})
    needs: archives
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: darwin-arm64, runner: macos-15 }
          - { platform: darwin-x64, runner: macos-15-intel }
          - { platform: win-x64, runner: windows-2025 }
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          sparse-checkout: e2e/archives
      - uses: actions/download-artifact@v5
        with:
          name: archives
          path: archives
      - name: Run the smoke test on the archive's own Node.js
        env:
          PLATFORM: ${{ matrix.platform }}
        run: |
          mkdir unpacked
          if [ "$PLATFORM" = win-x64 ]; then
            unzip -q archives/*-"$PLATFORM".zip -d unpacked
            node=node/node.exe
          else
            tar -xzf archives/*-"$PLATFORM".tar.gz -C unpacked
            node=node/bin/node
          fi
          mv unpacked/apogee-* '消息 队列'
          "./消息 队列/$node" e2e/archives/smoke.ts '消息 队列'
