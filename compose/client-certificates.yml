# TLS clients need a certificate from the authority of tls.yml (docs/how-to/secure.md, "Client certificates"):
#
#   compose/enable.sh tls client-certificates
services:
  node:
    environment:
      AETHEL_TLS_CLIENT_CA_FILE: /run/aethel/ca.pem
