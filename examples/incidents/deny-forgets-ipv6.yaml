# yaml-language-server: $schema=../../docs/lab.schema.json
# A DENY should keep staging from a production topic, and staging gets around it over IPv6.
#
# The trouble: the DENY has only staging's IPv4 range. The broker logs denials, so it seems to work. But librdkafka takes either address
# family for each connection, and about half of the producers go on writing.
# The remedy: the same DENY for the IPv6 range.
#
#   sudo brokerlab run examples/incidents/deny-forgets-ipv6.yaml
name: deny-forgets-ipv6

nodes:
  broker1:
    kind: broker
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer

subnets:
  staging: {cidr: [10.2.0.0/24, "fd00:2::/64"]}

topics:
  orders: {}

acls:
  - {principal: "User:alice", operation: WRITE, resource: "Topic:orders"}

clients:
  staging: {count: 30, app: librdkafka-producer, topic: orders, listener: SSL, user: alice}

steps:
  - name: staging writes to the topic
    connect: staging
    until: {working: 100%}

  - name: a DENY for its IPv4 range stops only a part of it
    acls:
      add: [{principal: "User:*", host: 10.2.0.0/24, permission: DENY, operation: WRITE, resource: "Topic:orders"}]
    until: {denied: "> 0", records: ">= 30"}

  - name: with the IPv6 range, no record gets through
    acls:
      add: [{principal: "User:*", host: "fd00:2::/64", permission: DENY, operation: WRITE, resource: "Topic:orders"}]
    for: 3s
    assert: {working: 0, records: 0}
