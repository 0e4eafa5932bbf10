# yaml-language-server: $schema=../../docs/lab.schema.json
# A CA is replaced in the wrong order, and applications fail when they next connect.
#
# The trouble: the broker gets a certificate from the new CA before the applications trust it. Open connections go on, so the change
# looks fine until the broker restarts. A new trust store does not help by itself, because client libraries read it only at their start.
# The remedy: first make everyone trust both CAs and restart the applications, then replace the certificates, and remove the old CA last.
#
#   sudo brokerlab run examples/incidents/ca-rotation.yaml
#   sudo brokerlab run examples/incidents/ca-rotation.yaml --real
name: ca-rotation

nodes:
  broker1:
    kind: broker
    config:
      listener.name.ssl.ssl.client.auth: required

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  orders: {count: 3, app: java-producer, topic: orders, listener: SSL, user: alice}
  billing: {count: 3, app: librdkafka-producer, topic: orders, listener: SSL, user: alice}

steps:
  - name: the applications work
    connect: [orders, billing]
    until: {working: 6}
    timeout: 2m

  - name: "wrong order: the broker's certificate comes first, and nothing seems to break"
    certificate: {node: broker1, ca: new}
    until: {orders.records: ">= 6", billing.records: ">= 6"}

  - name: a restart of the broker stops every application
    restart: broker1
    until: {working: 0}
    timeout: 2m

  - name: they keep trying, and a new trust store does not help them
    trust: {orders: [lab, new], billing: [lab, new]}
    until: {orders.attempts: ">= 9", billing.attempts: ">= 6"}
    timeout: 2m
    assert: {working: 0, records: 0}

  - name: roll the broker's certificate back
    certificate: {node: broker1, ca: lab}
    until: {working: 6}
    timeout: 2m

  - name: "right order: everyone trusts both CAs"
    trust: {broker1: [lab, new], orders: [lab, new], billing: [lab, new]}
  - disconnect: [orders, billing]
  - connect: [orders, billing]
    until: {working: 6}
    timeout: 2m

  - name: the broker's certificate comes from the new CA
    certificate: {node: broker1, ca: new}

  - name: this time the applications survive a restart of the broker
    restart: broker1
    until: {working: 6}
    timeout: 2m

  - name: their own certificate comes from the new CA
    certificate: {user: alice, ca: new}
  - disconnect: [orders, billing]
  - connect: [orders, billing]
    until: {working: 6}
    timeout: 2m

  - name: remove the old CA
    trust: {broker1: [new], orders: [new], billing: [new]}
  - disconnect: [orders, billing]
  - name: the applications work with the new CA alone
    connect: [orders, billing]
    until: {working: 6}
    timeout: 2m
