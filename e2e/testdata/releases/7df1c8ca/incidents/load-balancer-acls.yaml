# yaml-language-server: $schema=../../docs/lab.schema.json
# A load balancer hides the clients' addresses from CIDR ACLs and from the per-IP limit.
#
# The trouble: producers move behind HAProxy, and the broker sees all of them at 192.0.2.20. It refuses 200 of the 300, and denies the
# writes of the others, because the ACL allows only the office's range.
# The remedy: a per-IP override, and ACLs by principal. An ACL for the load balancer's address would let in everyone who can reach it.
# The broker can no longer restrict addresses, so do that at the load balancer. Needs haproxy (apt install haproxy).
#
#   sudo brokerlab run examples/incidents/load-balancer-acls.yaml
name: load-balancer-acls

nodes:
  broker1:
    kind: broker
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      advertised.listeners: SSL://lb:9093 # SASL_SSL stays direct
      max.connections.per.ip: 100
      socket.listen.backlog.size: 4096 # so that only the limit turns clients away
  lb:
    kind: exec
    addresses: [192.0.2.20]
    cmd: [haproxy, -db, -f, ../load-balancer.cfg]
    ports: [9093]

subnets:
  office: {cidr: 10.1.0.0/22}
  guests: {cidr: 10.9.0.0/24}

topics:
  orders: {}

acls:
  - {principal: "User:*", host: 10.1.0.0/22, operation: WRITE, resource: "Topic:orders"}

clients:
  direct: {count: 50, from: office, listener: SASL_SSL, user: alice, behaviour: produce, topic: orders, reconnect: java}
  balanced: {count: 300, from: office, to: lb, listener: SSL, user: alice, behaviour: produce, topic: orders, reconnect: java}
  guests: {count: 20, from: guests, to: lb, listener: SSL, user: bob, behaviour: produce, topic: orders, reconnect: java}

steps:
  - name: the office can write directly
    connect: [direct]
    until: {connected: 50, records: ">= 50"}
    timeout: 2m
    assert: {denied: 0}

  - name: through the load balancer it is refused or denied
    connect: [balanced]
    until: {balanced.connected: 100, balanced.refused: ">= 600", balanced.denied: ">= 100", direct.records: "> 0"}
    timeout: 2m
    assert: {balanced.records: 0, direct.denied: 0}

  - name: allow 1,000 connections from the load balancer
    config: {broker1: {max.connections.per.ip.overrides: "192.0.2.20:1000"}}

  - name: all connect, and are still denied
    connect: [guests]
    until: {connected: 370, balanced.denied: ">= 300"}
    timeout: 2m
    assert: {balanced.records: 0}

  - name: allow by principal instead of by address
    acls:
      add: [{principal: "User:alice", operation: WRITE, resource: "Topic:orders"}]
      remove: [{principal: "User:*", host: 10.1.0.0/22, operation: WRITE, resource: "Topic:orders"}]

  - name: alice can write, and guests cannot
    until: {balanced.records: ">= 600", guests.denied: ">= 20"}
    timeout: 2m
    assert: {balanced.denied: 0, direct.denied: 0, guests.records: 0, connected: 370}

  - disconnect: [direct, balanced, guests]

  - name: new connections get the same decisions
    connect: [direct, balanced, guests]
    until: {connected: 370, direct.records: ">= 50", balanced.records: ">= 300", guests.denied: ">= 20"}
    timeout: 2m
    assert: {balanced.denied: 0, direct.denied: 0, guests.records: 0}
