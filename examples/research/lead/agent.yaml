apiVersion: caxton/v1
kind: Agent
metadata:
  name: lead
  description: Awards the documents of a study to workers, and files the report after an approval.
