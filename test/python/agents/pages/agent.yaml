apiVersion: caxton/v1
kind: Agent
metadata:
  name: pages
spec:
  limits: { memoryPagesMax: 320 }
  http:
    - { method: POST, path: /digest, bodyBytesMax: 100000000 }
    - { method: ANY, path: /* }
