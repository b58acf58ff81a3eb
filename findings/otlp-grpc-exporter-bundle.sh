#!/usr/bin/env bash
# The ES module of @opentelemetry/otlp-grpc-exporter-base 0.302.0 loads grpc-js through a helper that
# bundlers don't follow. esbuild 0.28.2 bundles it without a warning, but no export works.
#
# Seen: "Channel credentials must be a ChannelCredentials object" beside node_modules, and
# "Cannot find module '@grpc/grpc-js'" without it. Unbundled, it tries to connect.
# scripts/bundle.ts rewrites these calls. Needs npm.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
echo '{}' > package.json
npm install --no-audit --no-fund --loglevel=error esbuild@0.28.2 @opentelemetry/exporter-trace-otlp-grpc@0.302.0

cat > main.mjs <<'JS'
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
const exporter = new OTLPTraceExporter({ url: "http://127.0.0.1:1" });
exporter.export([], ({ error }) => console.log(String(error)));
JS
node main.mjs | grep UNAVAILABLE
banner='import { createRequire as c } from "node:module"; const require = c(import.meta.url);'
npx esbuild main.mjs --bundle --platform=node --format=esm --banner:js="$banner" --outfile=bundle.mjs --log-level=warning
node bundle.mjs | grep 'must be a ChannelCredentials object'
rm -r node_modules
(node bundle.mjs 2>&1 || true) | grep "Cannot find module '@grpc/grpc-js'"
