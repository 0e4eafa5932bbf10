# yaml-language-server: $schema=../../docs/lab.schema.json
# A per-IP limit allows one connection for each consumer on a host, and none of them can read.
#
# The trouble: a Java consumer needs three connections to a single broker: to bootstrap, to the group coordinator and to the partition
# leader. Ten consumers start together, their bootstrap connections take all ten slots, and they keep them.
# The remedy: a limit that counts connections, not applications, and leaves room for a restart.
#
#   sudo brokerlab run examples/incidents/consumers-per-ip.yaml
#   sudo brokerlab run examples/incidents/consumers-per-ip.yaml --real
name: consumers-per-ip

nodes:
  broker1:
    kind: broker
    config: {max.connections.per.ip: 10}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  orders: {count: 1, app: librdkafka-producer, topic: orders, from: 10.1.0.5}
  billing: {count: 10, app: java-consumer, topic: orders, from: 10.1.0.7}

steps:
  - name: the consumers take every slot of their address
    connect: [orders, billing]
    until: {orders.working: 1, billing.connections: 10, billing.attempts: ">= 30"}
    timeout: 2m

  - name: most of them cannot read
    for: 3s
    assert: {billing.working: "<= 3", orders.working: 1} # ten slots are enough for three that start before the others

  - name: allow 60 connections from each address
    config: {broker1: {max.connections.per.ip: 60}}

  - name: all of them read, with three connections each
    until: {billing.working: 10, billing.connections: ">= 30", billing.records: "> 0"}
    timeout: 2m

  - disconnect: [orders, billing]

  - name: the limit also admits them after a new start
    connect: [orders, billing]
    until: {working: 11}
    timeout: 2m
