# yaml-language-server: $schema=../../docs/lab.schema.json
# Pods get IPv6 addresses, and their ALLOW has only the IPv4 range.
#
# The trouble: the broker's name has both kinds of address, and librdkafka takes either for each connection. Some producers are denied,
# and others with the same config are not. A denied producer keeps its connection, so it does not try its other address.
# The remedy: the same ALLOW for the IPv6 range.
#
#   sudo brokerlab run examples/incidents/allow-forgets-ipv6.yaml
name: allow-forgets-ipv6

nodes:
  broker1:
    kind: broker
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer

subnets:
  pods: {cidr: [10.1.0.0/24, "fd00:1::/64"]}

topics:
  orders: {}

acls:
  - {principal: "User:alice", host: 10.1.0.0/24, operation: WRITE, resource: "Topic:orders"}

clients:
  # A range means one address family, and a subnet's name means both.
  before: {count: 5, from: 10.1.0.0/24, app: librdkafka-producer, topic: orders, listener: SSL, user: alice}
  after: {count: 40, from: pods, app: librdkafka-producer, topic: orders, listener: SSL, user: alice}

steps:
  - name: with IPv4 alone, every producer works
    connect: before
    until: {working: 100%}
    assert: {denied: 0}

  - name: with both families, some are denied
    connect: after
    until: {after.denied: "> 0", after.records: "> 0"}

  - name: an ALLOW for the IPv6 range lets all of them write
    acls:
      add: [{principal: "User:alice", host: "fd00:1::/64", operation: WRITE, resource: "Topic:orders"}]
    until: {working: 100%}
    timeout: 1m

  - disconnect: [before, after]

  - name: new connections work too
    connect: [before, after]
    until: {working: 100%}
    assert: {denied: 0}
