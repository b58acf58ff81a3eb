name: Set up tools
description: Installs the Node project's build of Node, and optionally what the higher tiers need.

inputs:
  test-tools:
    description: Also install micromamba, etcd, etcdctl and kube-apiserver, and select a browser.
    default: "false"

runs:
  using: composite
  steps:
    - id: pinned
      shell: bash
      run: echo "version=$(jq -r .version scripts/pinned-node.json)" >> "$GITHUB_OUTPUT"
    - uses: actions/setup-node@v5
      with:
        node-version: ${{ steps.pinned.outputs.version }}
    - if: inputs.test-tools == 'true'
      uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - if: inputs.test-tools == 'true'
      shell: bash
      run: |
        micromamba create --yes --prefix "$RUNNER_TEMP/tools" \
          --override-channels --channel conda-forge kubernetes-server
        # conda-forge's etcd is too old.
        curl --fail --location \
          https://github.com/etcd-io/etcd/releases/download/v3.7.3/etcd-v3.7.3-linux-amd64.tar.gz |
          tar -xzf - -C "$RUNNER_TEMP/tools/bin" --strip-components=1 --wildcards '*/etcd' '*/etcdctl'
        echo "$RUNNER_TEMP/tools/bin" >> "$GITHUB_PATH"
        echo "CHROMIUM=$(command -v google-chrome)" >> "$GITHUB_ENV"
