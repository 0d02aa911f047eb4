apiVersion: caxton/v1
kind: Agent
metadata:
  name: fan-out
  description: Asks other actors, many at a time, and counts the right answers.
