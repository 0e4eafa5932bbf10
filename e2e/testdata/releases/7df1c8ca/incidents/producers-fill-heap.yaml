# yaml-language-server: $schema=../../docs/lab.schema.json
# After a pause, producers fill the heap of Apache Kafka, although it has a connection limit that idle clients fit.
#
# The trouble: Kafka allocates a request's whole buffer when its first bytes arrive. After a pause, such as a long garbage
# collection, a request waits on every connection, and by default nothing limits their bytes.
# The remedy: a lower limit, at which every connection can hold a request. The other producers wait, so serving them all
# needs more heap. This command proposes the limit; put in your heap, your record size and your own clients:
#   brokerlab limits size --target kafka --heap 256m --record-size 900KiB
# Needs Java, and brokerlab kafka fetch.
#
#   brokerlab run examples/incidents/producers-fill-heap.yaml
name: producers-fill-heap

nodes:
  kafka1:
    kind: kafka
    config: {listener.name.ssl.max.connections: 900}
    # Without the last option, the broker stays up and serves only some of its clients.
    env: {KAFKA_HEAP_OPTS: -Xms256m -Xmx256m -XX:+ExitOnOutOfMemoryError}

subnets:
  dc: {cidr: 10.1.0.0/20}

topics:
  orders: {partitions: 6}

clients:
  writers:
    count: 120
    listener: SSL
    user: alice
    behaviour: produce
    topic: orders
    record-size: 900KiB
    every: 10s
    parallel: 48
    setup-timeout: 2m
    request-timeout: 2m

steps:
  - connect: writers
    until: {connected: 100%, records: ">= 120"}
    timeout: 5m

  - name: the broker pauses, and each producer sends a record
    pause: kafka1
    for: 10s

  - resume: kafka1

  - name: Kafka runs out of heap
    await: kafka1
    status: 3
    output: OutOfMemoryError
    timeout: 2m

  - disconnect: writers

  - name: start Kafka with a limit that the producers' requests fit
    start: kafka1
    with:
      config: {listener.name.ssl.max.connections: 50}

  - connect: writers
    until: {connected: 50, records: ">= 50"}
    timeout: 5m

  - name: the same pause
    pause: kafka1
    for: 10s

  - name: Kafka serves the 50 producers that it admitted
    resume: kafka1
    until: {connected: 50, records: ">= 100"}
    assert: {dropped: 0}
    timeout: 5m
