# yaml-language-server: $schema=../../docs/lab.schema.json
# Clients behind a NAT gateway share one address and trip the per-IP connection limit.
#
# The trouble: the broker admits 100 of an office's 400 clients and closes the others at once, however often they retry.
# The remedy: an override for the gateway's address. The limit still stops a host that leaks connections.
#
#   sudo brokerlab run examples/incidents/nat-per-ip-limit.yaml
name: nat-per-ip-limit

nodes:
  broker1:
    kind: broker
    config:
      max.connections.per.ip: 100
      socket.listen.backlog.size: 4096 # so that only the limit turns clients away

subnets:
  gateway: {cidr: 203.0.113.7/32} # to a broker, a subnet with one address looks like NAT
  dc: {cidr: 10.1.0.0/22}

clients:
  office: {count: 400, from: gateway, listener: SASL_SSL, user: alice, reconnect: java}
  services: {count: 200, from: 10.1.0.0/23, listener: SASL_SSL, user: alice, reconnect: java}
  leak: {count: 150, from: 10.1.3.9, listener: SASL_SSL, user: bob}

steps:
  - name: the office is refused, clients with their own addresses are not
    connect: [office, services]
    until: {office.connected: 100, office.refused: ">= 300", services.connected: 200}
    timeout: 2m

  - name: retries do not help
    until: {office.refused: ">= 600"}
    timeout: 2m
    assert: {office.connected: 100, office.waiting: 300, kernel.served.max: 300}

  - name: allow 500 connections from the gateway
    config: {broker1: {max.connections.per.ip.overrides: "203.0.113.7:500"}}

  - name: the whole office gets in
    until: {office.connected: 400}
    timeout: 2m
    assert: {kernel.served: 600, dropped: 0}

  - name: other addresses keep the limit
    connect: [leak]
    until: {leak.waiting: 0}
    timeout: 2m
    assert: {leak.connected: 100, leak.refused: 50}

  - disconnect: [office, services]

  - name: the override also holds when all connect again
    connect: [office, services]
    until: {office.connected: 400, services.connected: 200}
    timeout: 2m
