# Tokens with roles, and a closed status (docs/how-to/secure.md, "Who may use the API"):
#
#   compose/enable.sh tokens
#   docker compose run --rm init token add NAME ROLE...
#
# The nodes do not start before the first `token add` has created the file.
services:
  init:
    environment: &tokens
      AETHEL_API_TOKENS_FILE: /run/aethel/api.tokens

  node:
    environment: *tokens
