# yaml-language-server: $schema=../../docs/lab.schema.json
# A rolling restart of three Apache Kafka brokers stalls the applications, although every partition has three replicas.
#
# The trouble: the brokers are killed, as by a grace period that is too short. The controller moves their partitions only after
# broker.session.timeout.ms, which is 9 s. No record is lost, so errors and working look fine afterwards, and only delay shows the outage.
# The remedy: let each broker finish its controlled shutdown, in which it hands over its partitions first. Needs Java, and Maven to fetch Kafka.
#
#   sudo brokerlab run examples/incidents/rolling-restart.yaml
#   sudo brokerlab run examples/incidents/rolling-restart.yaml --real
name: rolling-restart

defaults:
  kafka:
    config: {offsets.topic.num.partitions: 3}
    env: {KAFKA_HEAP_OPTS: -Xmx384m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}

nodes:
  kafka1: {kind: kafka, cluster: main}
  kafka2: {kind: kafka, cluster: main}
  kafka3: {kind: kafka, cluster: main}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 6} # with a replica on each broker

clients:
  orders: {count: 3, app: java-producer, topic: orders, every: 200ms}
  billing: {count: 3, app: java-consumer, topic: orders, every: 200ms}

steps:
  - connect: [orders, billing]
    until: {working: 6}
    timeout: 3m

  - name: "without a shutdown: the first broker is killed"
    kill: kafka1
    until: {orders.delay.max: "> 6s", working: 6}
    timeout: 2m
    assert: {orders.errors: 0}
  - {start: kafka1, for: 5s}

  - name: the second
    kill: kafka2
    until: {orders.delay.max: "> 6s", working: 6}
    timeout: 2m
  - {start: kafka2, for: 5s}

  - name: the third
    kill: kafka3
    until: {orders.delay.max: "> 6s", working: 6}
    timeout: 2m
  - {start: kafka3, for: 5s}

  - name: "with a controlled shutdown: no application waits for 6 s"
    restart: [kafka1, kafka2, kafka3]
    until: {working: 6}
    timeout: 2m
    assert: {delay.max: "< 6s", orders.errors: 0}
