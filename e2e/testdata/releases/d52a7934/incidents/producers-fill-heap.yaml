# yaml-language-server: $schema=../../docs/lab.schema.json
# After a pause, producers fill the heap of Apache Kafka, although it has a connection limit that idle clients fit.
#
# The trouble: Kafka allocates a request's whole buffer when its first bytes arrive. After a pause, such as a long garbage
# collection, a request waits on every connection, and by default nothing limits their bytes.
# The remedy: queued.max.request.bytes, with a socket.request.max.bytes that is not larger, and a receive buffer that holds
# a whole batch. Without that buffer, Kafka stalls large TLS uploads when its pool is empty; net.core.rmem_max must allow it.
# brokerlab limits size proposes all three. Put in its proposal, your heap and your own clients.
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

  - name: start Kafka with limits on requests
    start: kafka1
    with:
      config: {queued.max.request.bytes: 4194304, socket.request.max.bytes: 4194304, socket.receive.buffer.bytes: 1114124}

  - connect: writers
    until: {connected: 100%, records: ">= 120"}
    timeout: 5m

  - name: the same pause
    pause: kafka1
    for: 10s

  - name: Kafka reads a few requests at a time, and serves every producer
    resume: kafka1
    until: {connected: 100%, records: ">= 120"}
    assert: {dropped: 0}
    timeout: 5m
