apiVersion: caxton/v1
kind: Agent
metadata:
  name: guarded
spec:
  requestsTo: handler
  http:
    - { method: GET, path: /report }
