#!/usr/bin/env bash
# Writes with curl without retries, two values over one connection. Every tenth value is large.
set -u
folder=$(mktemp -d)
trap 'rm -r "$folder"' EXIT
trap exit TERM
head -c 100 /dev/zero > "$folder/small"
head -c 1000000 /dev/zero > "$folder/large"
while true; do
  for second in small small small small large; do
    curl -sS -H "Authorization: Bearer $TOKEN" -w '%{http_code}\n' \
      -o /dev/null -T "$folder/small" "$URL" -o /dev/null -T "$folder/$second" "$URL" 2>&1
    sleep 1
  done
done
