# yaml-language-server: $schema=../../docs/lab.schema.json
# One of three Apache Kafka brokers is lost, and the other two have no room for its clients.
#
# The trouble: each broker has 200 clients and a limit of 250. After the loss, producers follow the new partition leaders, but 100 of the
# other clients find no slot.
# The remedy: a limit with which two brokers can hold all clients. It is a dynamic config. Needs Java, and Maven to fetch Kafka.
#
#   sudo brokerlab run examples/incidents/broker-loss.yaml
name: broker-loss

defaults:
  kafka:
    config:
      listener.name.sasl_plaintext.max.connections: 250
      socket.listen.backlog.size: 4096 # clients without a slot wait here
    env: {KAFKA_HEAP_OPTS: -Xmx384m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}

nodes:
  kafka1: {kind: kafka, cluster: main}
  kafka2: {kind: kafka, cluster: main}
  kafka3: {kind: kafka, cluster: main}

subnets:
  dc: {cidr: 10.1.0.0/22}

topics:
  orders: {partitions: 6} # with a replica on each broker

clients:
  apps: {count: 600, listener: SASL_PLAINTEXT, user: alice, rate: 100, reconnect: java}
  producers: {count: 30, listener: SSL, user: alice, behaviour: produce, topic: orders, reconnect: java}

steps:
  - connect: [apps, producers]
    until: {connected: 630, producers.records: ">= 30"}
    timeout: 3m

  - name: a broker dies, and its clients fill the other two
    kill: kafka2
    until: {apps.dropped: ">= 100", apps.connected: 500, producers.dropped: "> 0", producers.connected: 30}
    timeout: 3m

  - name: 100 clients stay locked out
    for: 5s
    assert: {apps.connected: 500, apps.waiting: 100, producers.records: "> 0"}

  - name: raise the limit of the other two
    config:
      kafka1: {listener.name.sasl_plaintext.max.connections: 400}
      kafka3: {listener.name.sasl_plaintext.max.connections: 400}

  - name: two brokers serve all clients
    until: {connected: 630, producers.records: ">= 30"}
    timeout: 2m

  - disconnect: [apps, producers]

  - name: the two brokers also admit them after a new start
    connect: [apps, producers]
    until: {connected: 630, producers.records: ">= 30"}
    timeout: 3m
