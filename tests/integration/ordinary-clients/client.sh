#!/usr/bin/env bash
# Writes with curl without retries, two values over one connection. Every tenth value is large.
set -u
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
trap exit TERM
head -c 100 /dev/zero > "$directory/small"
head -c 1000000 /dev/zero > "$directory/large"
while true; do
  for second in small small small small large; do
    curl -sS -H "Authorization: Bearer $TOKEN" -w '%{http_code}\n' \
      -o /dev/null -T "$directory/small" "$URL" -o /dev/null -T "$directory/$second" "$URL" 2>&1
    sleep 1
  done
done
