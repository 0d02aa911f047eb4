apiVersion: caxton/v1
kind: Agent
metadata:
  name: workflow
  description: Takes an order through its steps, waits for an approval, and undoes the steps if it fails.
spec:
  # Questions about an order, and the approval, arrive while the order waits.
  reentrant: true

  # To call your own service for each step, remove the # from the lines below.
  # config:
  #   service: https://shop.example.org
  # egress:
  #   - host: https://shop.example.org
  #     methods: [POST]
  #     # After a crash, the node repeats a call with the same Idempotency-Key.
  #     idempotent: true
