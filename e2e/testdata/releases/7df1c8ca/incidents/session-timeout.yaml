# yaml-language-server: $schema=../../docs/lab.schema.json
# A network outage lasts longer than session.timeout.ms, and the consumers lose their partitions.
#
# The trouble: the coordinator removes members whose heartbeats stop. When the network is back, they join again and the group rebalances.
# Whatever they had processed and not committed is read a second time.
# The remedy: a session timeout that is longer than the outages that you expect. The price is that a consumer which has crashed keeps its
# partitions for as long.
#
#   sudo brokerlab run examples/incidents/session-timeout.yaml
#   sudo brokerlab run examples/incidents/session-timeout.yaml --target kafka
name: session-timeout

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 4}

clients:
  hasty:
    count: 2
    app: java-consumer
    subscribe: true
    topic: orders
    properties: {session.timeout.ms: 6000, heartbeat.interval.ms: 1000}
  patient:
    count: 2
    app: java-consumer
    subscribe: true
    topic: orders
    properties: {session.timeout.ms: 60000, heartbeat.interval.ms: 1000}

steps:
  - connect: [hasty, patient]
    until: {working: 4}
    timeout: 2m
  - {name: the groups settle, for: 3s}

  - name: the network is down for 9 s
    cut: [dc, broker1]
    for: 9s
    assert: {working: 0}

  - name: with a session of 6 s the group rebalances, and with one of 60 s it just goes on
    heal: [dc, broker1]
    until: {working: 4, hasty.rebalances: ">= 2"}
    timeout: 2m
    assert: {patient.rebalances: 0}
