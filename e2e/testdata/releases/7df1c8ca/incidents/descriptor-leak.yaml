# yaml-language-server: $schema=../../docs/lab.schema.json
# An application leaks connections until Apache Kafka has no file descriptors left, and exits.
#
# The trouble: each connection takes a descriptor, and by default nothing limits connections. At the limit Kafka cannot open a file,
# here an index of its metadata log. It treats that as a storage failure and exits, which also stops the healthy producers.
# The remedy: max.connections.per.ip, well below the limit of open files. Needs Java, and brokerlab kafka fetch.
#
#   sudo brokerlab run examples/incidents/descriptor-leak.yaml
name: descriptor-leak

nodes:
  kafka1:
    kind: kafka
    open-files: 512
    config: {socket.listen.backlog.size: 4096}
    env: {KAFKA_HEAP_OPTS: -Xmx384m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  producers: {count: 5, from: 10.1.0.5, behaviour: produce, topic: orders, reconnect: java}
  leak: {count: 600, from: 10.1.0.7, rate: 200}

steps:
  - connect: producers
    until: {connected: 5, records: ">= 5"}
    timeout: 2m

  - name: an application opens connections and never closes them
    connect: leak
    until: {leak.attempts: 600}
    timeout: 2m

  - name: Kafka runs out of descriptors and exits
    await: kafka1
    status: 1
    output: Too many open files
    timeout: 2m
    assert: {producers.connected: 0}

  - disconnect: leak

  - name: start Kafka with a limit for each address
    start: kafka1
    with: {config: {max.connections.per.ip: 100}}
    until: {producers.connected: 5, producers.records: ">= 5"}
    timeout: 2m

  - name: the leak stops at the limit
    connect: leak
    until: {leak.connected: 100, leak.refused: 500}
    timeout: 2m

  - name: Kafka keeps serving the producers
    for: 6s
    assert: {producers.records: "> 0", producers.dropped: 0, kernel.served: 105}
