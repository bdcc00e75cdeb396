apiVersion: v2
name: aethel
description: A replicated, Merkle-rooted state that is kept in sync by P2P and by HTTP
type: application
# Both versions are that of package.json; npm test checks it.
version: 4.0.0
appVersion: 4.0.0
# The pods wait with a `sleep` hook before they stop, which Kubernetes has since 1.30.
kubeVersion: '>=1.30.0-0'
