# yaml-language-server: $schema=../../docs/lab.schema.json
# A broker advertises localhost, so applications on other machines connect and then deliver nothing.
#
# The trouble: the bootstrap connection works, and so does every port check. The applications then go to the address in the Metadata
# response, which is their own machine.
# The remedy: a second listener, advertised with a name that the other machines can reach.
#
#   sudo brokerlab run examples/incidents/advertised-localhost.yaml
#   sudo brokerlab run examples/incidents/advertised-localhost.yaml --real
name: advertised-localhost

nodes:
  broker1:
    kind: broker
    config:
      listeners: LOCAL://:9092,REMOTE://:29092
      listener.security.protocol.map: LOCAL:PLAINTEXT,REMOTE:PLAINTEXT
      advertised.listeners: LOCAL://localhost:9092,REMOTE://broker1:29092

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  orders: {count: 5, app: java-producer, topic: orders, listener: LOCAL}
  billing: {count: 5, app: librdkafka-consumer, topic: orders, listener: LOCAL}
  orders-fixed: {count: 5, app: java-producer, topic: orders, listener: REMOTE}
  billing-fixed: {count: 5, app: librdkafka-consumer, topic: orders, listener: REMOTE}

steps:
  - name: the applications connect
    connect: [orders, billing]
    until: {orders.connections: ">= 5", billing.attempts: ">= 10"}
    timeout: 2m

  - name: none of them works
    for: 4s
    assert: {working: 0, records: 0}

  - disconnect: [orders, billing]

  - name: they work through the listener with a reachable name
    connect: [orders-fixed, billing-fixed]
    until: {working: 10, billing-fixed.records: "> 0"}
    timeout: 2m
