# Builds the files of a release from a tag. A maintainer publishes them (docs/releasing.md).
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          # The release notes list the commits since the previous tag.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Download the Node project's builds, which make release verifies
        run: |
          version=$(jq -r .version scripts/pinned-node.json)
          curl --fail --location --create-dirs --output-dir "$RUNNER_TEMP/node" --remote-name-all \
            "https://nodejs.org/dist/v$version/SHASUMS256.txt.asc" \
            "https://nodejs.org/dist/v$version/node-v$version-"{linux-x64,linux-arm64,darwin-arm64}.tar.gz \
            https://github.com/nodejs/release-keys/raw/HEAD/gpg/pubring.kbx
      - run: sudo apt-get update && sudo apt-get install --yes g++-aarch64-linux-gnu
      - run: make check test
      - name: Install the signing key, if the repository has one
        env:
          SIGNING_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          if [ -n "$SIGNING_KEY" ]; then
            (umask 077 && printenv SIGNING_KEY > "$RUNNER_TEMP/key.pem")
            echo "RELEASE_KEY=$RUNNER_TEMP/key.pem" >> "$GITHUB_ENV"
          fi
      - run: make release NODE_DIST="$RUNNER_TEMP/node"
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          RELEASE_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
      - uses: actions/upload-artifact@v4
        with:
          name: kvcluster-${{ github.ref_name }}
          path: dist/release/
          if-no-files-found: error
