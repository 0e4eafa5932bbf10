# Each admin action, on Apache Kafka.
name: kafka
brokers: 1
nodes:
  broker1:
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer, quota.window.num: 2}
subnets:
  dc: {cidr: 10.1.0.0/24}
topics:
  orders: {partitions: 2}
acls:
  - {principal: "User:alice", operation: ALL, resource: "Topic:orders"}
clients:
  writers: {count: 4, listener: SASL_SSL, user: alice, behaviour: produce, topic: orders, every: 50ms, record-size: 4KiB, reconnect: java}
  readers: {count: 2, listener: SSL, user: alice, behaviour: consume, topic: orders, every: 100ms, reconnect: librdkafka}
steps:
  - connect: [writers, readers]
    until: {connected: 6, readers.records: ">= 20"}
    timeout: 2m
    assert: {throttled: 0, kernel.tls: 6, broker.rss: "> 50MiB"}
  - quota: {user: alice, producer_byte_rate: 20000}
    until: {writers.throttled: "> 0"}
  - quota: {user: alice, producer_byte_rate: none}
  - acls: {add: [{principal: "User:alice", operation: READ, permission: DENY, resource: "Topic:orders"}]}
    until: {readers.denied: ">= 2"}
  - config: {broker1: {listener.name.ssl.max.connections: 1}}
  - restart: broker1
    until: {writers.connected: 4, readers.connected: 1}
    timeout: 2m
    assert: {writers.dropped: ">= 4"}
  - config: {broker1: {listener.name.ssl.max.connections: "", max.connections: 100}}
    until: {connected: 6}
    timeout: 2m
  - disconnect: [writers, readers]
  - {connect: [writers, readers], until: {writers.connected: 4, readers.denied: ">= 2"}, timeout: 2m}
