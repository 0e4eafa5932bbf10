# yaml-language-server: $schema=../../docs/lab.schema.json
# A noisy neighbour: a backfill job shares a user, and so a quota, with an order service.
#
# The trouble: the job uses up the user's producer_byte_rate, and the broker throttles the service too.
# The remedy: a quota for the job's client ID. It is more specific, so the job no longer counts against the user's quota.
#
#   sudo brokerlab run examples/incidents/noisy-neighbour.yaml
name: noisy-neighbour

nodes:
  broker1:
    kind: broker
    config:
      quota.window.num: 3 # rates are averages over this many seconds; the default of 11 only makes the steps longer

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  events: {partitions: 4}

clients:
  orders: {count: 20, listener: SSL, user: alice, behaviour: produce, topic: events, every: 200ms, record-size: 200, reconnect: java}
  backfill: {count: 4, listener: SSL, user: alice, behaviour: produce, topic: events, every: 50ms, record-size: 64KiB, reconnect: java}
  billing: {count: 20, listener: SSL, user: bob, behaviour: produce, topic: events, every: 200ms, record-size: 200, reconnect: java}

steps:
  - quota: {user: "<default>", producer_byte_rate: 500000}

  - name: both services are within their users' quotas
    connect: [orders, billing]
    until: {orders.records: ">= 200", billing.records: ">= 200"}
    timeout: 2m
    assert: {throttled: 0}

  - name: the backfill throttles the order service, but not the other user
    connect: [backfill]
    until: {orders.throttled: ">= 40"}
    timeout: 2m
    assert: {backfill.throttled: "> 0", billing.throttled: 0}

  - name: give the backfill a quota of its own
    quota: {user: alice, client-id: backfill, producer_byte_rate: 300000}
    for: 5s # until the window has forgotten the backfill

  - name: only the backfill is throttled
    until: {orders.records: ">= 300", backfill.throttled: ">= 4", backfill.records: ">= 4"}
    timeout: 2m
    assert: {orders.throttled: 0, billing.throttled: 0, errors: 0, dropped: 0}
