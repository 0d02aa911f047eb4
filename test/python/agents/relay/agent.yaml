apiVersion: caxton/v1
kind: Agent
metadata:
  name: relay
spec:
  http:
    - { method: POST, path: /, timeoutMs: 120000 }
