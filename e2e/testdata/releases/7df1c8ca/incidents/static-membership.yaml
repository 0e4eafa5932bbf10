# yaml-language-server: $schema=../../docs/lab.schema.json
# A rolling restart of consumers makes all the others rebalance twice for each one.
#
# The trouble: a consumer leaves its group when it stops, and joins when it starts. Each time, all members give up their partitions.
# The remedy: static membership. A consumer with a group.instance.id that returns within session.timeout.ms gets its partitions back, and
# the others notice nothing. The price is that nobody reads those partitions meanwhile.
#
#   sudo brokerlab run examples/incidents/static-membership.yaml
#   sudo brokerlab run examples/incidents/static-membership.yaml --target kafka
name: static-membership

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 4}

clients: # each client group is one pod
  dynamic1: {count: 1, app: librdkafka-consumer, subscribe: true, topic: orders, group: dynamic}
  dynamic2: {count: 1, app: librdkafka-consumer, subscribe: true, topic: orders, group: dynamic}
  static1: {count: 1, app: librdkafka-consumer, subscribe: true, topic: orders, group: static, properties: {group.instance.id: pod1}}
  static2: {count: 1, app: librdkafka-consumer, subscribe: true, topic: orders, group: static, properties: {group.instance.id: pod2}}

steps:
  - connect: [dynamic1, dynamic2, static1, static2]
    until: {working: 4}
    timeout: 2m
  - {name: the groups settle, for: 4s}

  - name: the first pods stop, and only the dynamic group rebalances
    disconnect: [dynamic1, static1]
    until: {dynamic2.rebalances: ">= 1", working: 2}
    assert: {static2.rebalances: 0}

  - name: they return, and it rebalances again
    connect: [dynamic1, static1]
    until: {dynamic2.rebalances: ">= 1", working: 4}
    assert: {static2.rebalances: 0}

  - name: the second pods stop
    disconnect: [dynamic2, static2]
    until: {dynamic1.rebalances: ">= 1", working: 2}
    assert: {static1.rebalances: 0}

  - name: they return; the static pod's partitions have waited for it
    connect: [dynamic2, static2]
    until: {dynamic1.rebalances: ">= 1", working: 4}
    assert: {static1.rebalances: 0, static2.delay.max: "> 1s"}

  - {name: the last rebalance completes, for: 4s, assert: {working: 4}}
