# yaml-language-server: $schema=../../docs/lab.schema.json
# A DENY for a CIDR range is rolled out to connected clients, and the range is too wide.
#
# The trouble: the DENY is meant for staging (10.1.2.0/24), but its /22 also covers production. It applies to the next request of every
# open connection. No connection closes, so connection counts show nothing, and a narrower ALLOW does not override it.
# The remedy: add the narrow DENY and then remove the wide one, so that staging is never allowed in between.
#
#   sudo brokerlab run examples/incidents/cidr-deny.yaml
name: cidr-deny

nodes:
  broker1:
    kind: broker
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      socket.listen.backlog.size: 4096

subnets:
  prod: {cidr: 10.1.0.0/23}
  staging: {cidr: 10.1.2.0/24}

topics:
  orders: {partitions: 3}

acls:
  - {principal: "User:alice", operation: WRITE, resource: "Topic:orders"}

clients:
  prod: {count: 300, from: prod, listener: SASL_SSL, user: alice, behaviour: produce, topic: orders, reconnect: java}
  staging: {count: 100, from: staging, listener: SASL_SSL, user: alice, behaviour: produce, topic: orders, reconnect: java}

steps:
  - name: production and staging both write
    connect: [prod, staging]
    until: {connected: 400, prod.records: ">= 300", staging.records: ">= 100"}
    timeout: 2m
    assert: {denied: 0}

  - name: the wide DENY stops production too
    acls:
      add: [{principal: "User:*", host: 10.1.0.0/22, permission: DENY, operation: WRITE, resource: "Topic:orders"}]
    until: {prod.denied: ">= 300", staging.denied: ">= 100"}
    assert: {records: 0, dropped: 0, kernel.served: 400}

  - name: an ALLOW for production does not help
    acls:
      add: [{principal: "User:alice", host: 10.1.0.0/23, operation: WRITE, resource: "Topic:orders"}]
    until: {prod.denied: ">= 300"}
    assert: {records: 0}

  - name: deny staging alone
    acls:
      add: [{principal: "User:*", host: 10.1.2.0/24, permission: DENY, operation: WRITE, resource: "Topic:orders"}]

  - name: remove the wide DENY
    acls:
      remove: [{principal: "User:*", host: 10.1.0.0/22, permission: DENY, operation: WRITE, resource: "Topic:orders"}]

  - name: production writes again without reconnecting, and staging stays denied
    until: {prod.records: ">= 300", staging.denied: ">= 100"}
    assert: {prod.denied: 0, staging.records: 0, attempts: 0, connected: 400}

  - disconnect: [prod, staging]

  - name: new connections get the same decisions
    connect: [prod, staging]
    until: {connected: 400, prod.records: ">= 300", staging.denied: ">= 100"}
    timeout: 2m
    assert: {prod.denied: 0, staging.records: 0}
