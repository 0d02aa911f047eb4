apiVersion: caxton/v1
kind: Agent
metadata:
  name: assistant
  description: Answers questions about Caxton, and opens tickets after an approval.
spec:
  # The user can go on asking while a ticket waits for approval.
  reentrant: true
  requestsTo: app
  # The node of this example listens on loopback only. Elsewhere, replace `public` with `users`.
  http:
    - { method: GET, path: /, public: true }
    - { method: GET, path: "/users/{name}", key: "{name}", websocket: true, public: true }
