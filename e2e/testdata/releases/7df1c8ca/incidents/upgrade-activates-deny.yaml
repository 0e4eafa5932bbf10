# yaml-language-server: $schema=../../docs/lab.schema.json
# A rolling upgrade from Apache Kafka 4.3 to 4.4 activates a forgotten DENY for a CIDR range.
#
# The trouble: 4.3 stores an ACL whose host is a range, and never matches it. Each broker enforces it as soon as it runs 4.4, before
# metadata.version is raised. So clients are denied by some brokers during the upgrade, and by all after it.
# The remedy: remove the ACL, best before the upgrade. Needs Java, and brokerlab kafka fetch 4.3.0 4.4.0.
#
#   sudo brokerlab run examples/incidents/upgrade-activates-deny.yaml
name: upgrade-activates-deny

defaults:
  kafka:
    version: 4.3.0
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
    env: {KAFKA_HEAP_OPTS: -Xmx384m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}

nodes:
  kafka1: {kind: kafka, cluster: main}
  kafka2: {kind: kafka, cluster: main}
  kafka3: {kind: kafka, cluster: main}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

acls:
  - {principal: "User:alice", operation: WRITE, resource: "Topic:orders"}

clients:
  producers: {count: 9, listener: SASL_PLAINTEXT, user: alice, behaviour: produce, topic: orders, reconnect: java}

steps:
  - name: somebody denies the range of the producers
    acls:
      add: [{principal: "User:*", host: 10.1.0.0/16, permission: DENY, operation: WRITE, resource: "Topic:orders"}]

  - name: Kafka 4.3 ignores the DENY
    connect: producers
    until: {connected: 9, records: ">= 18"}
    timeout: 3m
    assert: {denied: 0}

  - name: upgrade the brokers one by one
    restart: [kafka1, kafka2, kafka3]
    with: {version: 4.4.0}

  - name: Kafka 4.4 denies every write
    until: {connected: 9, denied: ">= 18"}
    timeout: 3m
    assert: {records: 0}

  - name: remove the DENY, and the producers write again
    acls:
      remove: [{principal: "User:*", host: 10.1.0.0/16, permission: DENY, operation: WRITE, resource: "Topic:orders"}]
    until: {connected: 9, records: ">= 18"}
    timeout: 2m
    assert: {denied: 0}

  - disconnect: producers

  - name: they also write after a new start
    connect: producers
    until: {connected: 9, records: ">= 18"}
    timeout: 2m
    assert: {denied: 0}
