#!/usr/bin/env bash
# oapi-codegen 2.9.0 gives two enum values unusable names, without a warning. "!=" becomes `Empty`,
# although "=" becomes `Equal`. "client" becomes `Client`, like the generated client's own type.
#
# Seen: `Empty Word = "!="`, and from go build "Client redeclared in this block".
# scripts/openapi-schemas.ts names these values with `x-enum-varnames`. Needs Go.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

cat > api.yaml <<'YAML'
openapi: 3.1.0
info: { title: Example, version: "1" }
paths: {}
components:
  schemas:
    Word: { type: string, enum: ["=", "!=", client] }
YAML
go run github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0 \
  -generate types,client,skip-prune -package api -o api.go api.yaml
grep -E 'Equal +Word = "="' api.go
grep -E 'Empty +Word = "!="' api.go
(go build api.go 2>&1 || true) | grep 'Client redeclared in this block'
