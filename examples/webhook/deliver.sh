#!/bin/sh
# Sends a signed event to the agent, as GitHub does. Usage: sh deliver.sh URL SECRET
set -eu
url=${1:?Name the URL of the webhook.}
secret=${2:?Name the secret, which the node has in CAXTON_SECRET_GITHUB.}

now=$(date -u +%Y-%m-%dT%H:%M:%SZ)
body='{"action":"opened","issue":{"number":1,"title":"Try webhooks","state":"open","updated_at":"'$now'"}}'
signature=$(printf %s "$body" | openssl dgst -sha256 -hmac "$secret" | sed 's/.* //')
curl --silent --show-error "$url" --data-binary "$body" \
  --header "content-type: application/json" \
  --header "x-github-event: issues" \
  --header "x-github-delivery: $now" \
  --header "x-hub-signature-256: sha256=$signature"
