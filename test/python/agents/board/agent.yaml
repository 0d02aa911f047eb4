apiVersion: caxton/v1
kind: Agent
metadata:
  name: board
spec:
  http:
    - { method: GET, path: "/{id}", key: "{id}", websocket: true }
    - { method: GET, path: "/{id}/writers", key: "{id}" }
