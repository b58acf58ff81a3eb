#!/usr/bin/env bash
# @hey-api/openapi-ts 0.99.0 looks for tsconfig.json above its own installation, not in the working
# directory. If it's installed elsewhere, a `nodenext` project gets imports that don't resolve.
#
# Seen: './types.gen' with the project's tsconfig.json, and './types.gen.js' once that file is moved
# to the installation. tests/integration/languages bundles the client. Needs npm and Node 22.18.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
mkdir "$directory"/{tools,project}
cd "$directory/tools"
echo '{}' > package.json
npm install --ignore-scripts --no-audit --no-fund --loglevel=error @hey-api/openapi-ts@0.99.0 typescript@5.9.3

cd ../project
echo '{"openapi":"3.1.0","info":{"title":"Example","version":"1"},"paths":{}}' > api.json
echo '{"compilerOptions":{"module":"nodenext","moduleResolution":"nodenext"}}' > tsconfig.json
generate() { ../tools/node_modules/.bin/openapi-ts -i ./api.json -o api > /dev/null; }
generate
grep -F "'./types.gen'" api/client.gen.ts
mv tsconfig.json ../tools
generate
grep -F "'./types.gen.js'" api/client.gen.ts
