# yaml-language-server: $schema=../../docs/lab.schema.json
# A broker's machine is lost, and the broker returns at a new address, but producers go on waiting for the old one.
#
# The trouble: a machine that is gone closes no connection, and its address answers nothing. A producer looks the name up again only when
# its request has timed out, which takes a minute in librdkafka. The broker has long been back by then.
# The remedy: request and setup timeouts of a few seconds. A JVM also caches names, for networkaddress.cache.ttl or 30 s.
#
#   sudo brokerlab run examples/incidents/moved-broker.yaml
#   sudo brokerlab run examples/incidents/moved-broker.yaml --target kafka
name: moved-broker

nodes:
  broker1: {kind: broker, addresses: [192.0.2.10]}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 1}

clients:
  defaults: {count: 2, app: librdkafka-producer, real: true, topic: orders} # a model is not measured after a move
  tuned:
    count: 2
    app: librdkafka-producer
    real: true
    topic: orders
    properties: {socket.timeout.ms: 3000, socket.connection.setup.timeout.ms: 2000}

steps:
  - connect: [defaults, tuned]
    until: {working: 4}
    timeout: 2m

  - {name: the machine is lost, cut: [dc, broker1]}
  - kill: broker1
  - name: the broker starts on another one
    start: broker1
    with: {addresses: [192.0.2.11]}

  - name: the tuned producers follow its name
    heal: [dc, broker1]
    until: {tuned.working: 2}
    timeout: 30s

  - name: the others still wait for the old address
    for: 3s
    assert: {defaults.working: 0, defaults.records: 0, tuned.working: 2}
