# yaml-language-server: $schema=../../docs/lab.schema.json
# 5,000 modelled Java consumers read from three brokers.
#
# Each has two bootstrap connections, one to its coordinator and one to each leader. The runner starts as many worker processes as they need.
#
#   sudo brokerlab run examples/scale/5000-consumers.yaml
name: consumers-5000

brokers: 3
defaults:
  broker:
    config: {socket.listen.backlog.size: 1024}

subnets:
  dc: {cidr: 10.1.0.0/16}

topics:
  orders: {partitions: 6}

clients:
  billing: {count: 5000, app: java-consumer, topic: orders, every: 10s, rate: 200}

steps:
  - connect: billing
    until: {working: 5000}
    timeout: 10m

  - name: all of them fetch and commit again
    until: {working: 5000}
    timeout: 2m
    assert: {connections: ">= 25000", errors: 0} # a second bootstrap connection that fails is not opened again
