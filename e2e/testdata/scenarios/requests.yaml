# Producers and consumers in a cluster, under changing ACLs, a quota and a link.
name: requests
brokers: 2
defaults:
  broker:
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
subnets:
  dc: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
topics:
  orders: {partitions: 4}
acls:
  - {principal: "User:alice", operation: ALL, resource: "Topic:orders"}
clients:
  writers: {count: 4, to: broker1, listener: SASL_SSL, user: alice, behaviour: produce, topic: orders, every: 100ms, record-size: 2KiB}
  readers: {count: 4, from: "fd00:1::/80", listener: SSL, user: alice, behaviour: consume, topic: orders, every: 100ms}
steps:
  - connect: [writers, readers]
    until: {connected: 8, writers.records: ">= 8", readers.records: ">= 8"}
    assert: {errors: 0, dropped: 0, refused: 0}
  - acls:
      add:
        - {principal: "User:alice", host: 10.1.0.0/24, operation: WRITE, permission: DENY, resource: "Topic:orders"}
        - {principal: "User:alice", host: "fd00:1::/64", operation: WRITE, permission: DENY, resource: "Topic:orders"}
    until: {writers.denied: ">= 8", readers.responses: "> 0"}
    assert: {writers.records: 0, readers.denied: 0, connected: 8}
  - acls:
      remove:
        - {principal: "User:alice", host: 10.1.0.0/24, operation: WRITE, permission: DENY, resource: "Topic:orders"}
        - {principal: "User:alice", host: "fd00:1::/64", operation: WRITE, permission: DENY, resource: "Topic:orders"}
    until: {writers.records: ">= 8"}
    assert: {denied: 0}
  - quota: {ip: "<default>", connection_creation_rate: 1000}
  - quota: {ip: "<default>", connection_creation_rate: none}
  - link: {dc: {rtt: 100ms}}
    until: {responses: ">= 16"}
    assert: {request.p50: ">= 100ms"}
  - exec: {in: dc, cmd: 'test -f "$FILE" && test -f "$BROKERLAB_LAB_DIR/properties/sasl_ssl/alice.properties"', env: {FILE: requests.yaml}}
  - disconnect: [writers, readers]
  - {connect: [writers, readers], until: {connected: 8}, assert: {errors: 0}}
