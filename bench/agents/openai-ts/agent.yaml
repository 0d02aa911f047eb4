apiVersion: caxton/v1
kind: Agent
metadata:
  name: counter
  description: Talks to a model through the package openai, and counts the right answers.
