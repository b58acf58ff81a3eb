#!/usr/bin/env bash
# conda-forge's nodejs 26.10.0 reports support for single executables, but can't build one.
#
# process.config says single_executable_application=true and `node --help` lists --build-sea. But
# bin/node is a 17 kB launcher for libnode.so, and --build-sea fails on a one-line program with
# "Error: sentinel NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2 not found". That's why
# scripts/packages.ts checks node_shared. Needs micromamba and Linux.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

micromamba create -qy -p "$PWD/env" --override-channels -c conda-forge nodejs==26.10.0
[ "$(env/bin/node -p 'String(process.config.variables.single_executable_application)')" = true ]
echo 'console.log("hello")' > hello.js
echo '{"main": "hello.js", "output": "hello"}' > sea.json
if env/bin/node --build-sea sea.json 2> errors; then
  echo "--build-sea now works" >&2
  exit 1
fi
grep 'sentinel NODE_SEA_FUSE_.* not found' errors
