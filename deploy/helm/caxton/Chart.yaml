apiVersion: v2
name: caxton
description: A clustered application server for durable WebAssembly agents
type: application
# The release script sets both to the version of the release.
version: 0.2.0
appVersion: "0.2.0"
kubeVersion: ">=1.25.0-0"
keywords: [actors, agents, webassembly, durable-execution]
