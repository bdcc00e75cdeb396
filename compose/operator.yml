# Only nodes that an operator admits are members (docs/how-to/secure.md, "Require an operator"):
#
#   npx aethel operator init --operator ~/aethel-operator >> .env
#   compose/enable.sh operator
services:
  node:
    environment:
      AETHEL_OPERATOR_KEY: ${AETHEL_OPERATOR_KEY:?add the line that `aethel operator init` prints to .env}
