apiVersion: caxton/v1
kind: Agent
metadata:
  name: chat
  description: Keeps the history of a conversation in its variables.
spec:
  limits:
    memoryPagesMax: 1024
