apiVersion: caxton/v1
kind: Agent
metadata:
  name: counter
  description: Counts its messages.
