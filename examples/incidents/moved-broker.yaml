# yaml-language-server: $schema=../../docs/lab.schema.json
# A broker returns at a new address, as a replaced pod does, and clients go on trying the old one.
#
# The trouble: librdkafka caches a name for broker.address.ttl, and nothing answers at the old address. Each attempt there takes
# socket.connection.setup.timeout.ms, which is 30 s. A JVM caches names for 30 s too, unless you set networkaddress.cache.ttl.
# The remedy: a short cache, and a setup timeout of a few seconds.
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
  cached:
    count: 2
    app: librdkafka-producer
    real: true # a model does not cache names
    topic: orders
    properties: {broker.address.ttl: 3600000, metadata.recovery.strategy: none}
  tuned:
    count: 2
    app: librdkafka-producer
    real: true
    topic: orders
    properties: {broker.address.ttl: 1000, metadata.recovery.strategy: none, socket.connection.setup.timeout.ms: 2000}

steps:
  - connect: [cached, tuned]
    until: {working: 4}
    timeout: 2m

  - name: the broker is replaced, and the tuned producers follow its name
    restart: broker1
    with: {addresses: [192.0.2.11]}
    until: {tuned.working: 2}
    timeout: 1m

  - name: the others still try the old address
    for: 3s
    assert: {cached.working: 0, cached.records: 0, tuned.working: 2}
