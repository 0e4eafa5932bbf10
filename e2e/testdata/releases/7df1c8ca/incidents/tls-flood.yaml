# yaml-language-server: $schema=../../docs/lab.schema.json
# A flood of TLS connections takes every slot of a broker and locks out its plaintext clients.
#
# The trouble: 1,000 TLS clients fill max.connections, so 100 internal clients on another listener get no response.
# The remedy: max.ssl.connections (KIP-1015) closes the excess and keeps the other slots free. TLS clients that behave well still compete
# with the flood. Apache Kafka does not have this config; there, limit each TLS listener with listener.name.NAME.max.connections.
#
#   sudo brokerlab run examples/incidents/tls-flood.yaml
name: tls-flood

nodes:
  broker1:
    kind: broker
    config:
      max.connections: 500
      socket.listen.backlog.size: 4096 # clients without a slot wait here
      num.network.threads: 8 # each closes about three excess connections per second

subnets:
  internet: {cidr: 100.64.0.0/16}
  dc: {cidr: 10.1.0.0/24}

clients:
  # The long setup timeouts keep the waiting clients in the queue, so the counts below are exact.
  flood: {count: 1000, from: internet, listener: SSL, reconnect: java, setup-timeout: 10m}
  internal: {count: 100, from: dc, listener: SASL_PLAINTEXT, user: alice, reconnect: java, setup-timeout: 10m}

steps:
  - name: the flood takes every slot
    connect: [flood]
    until: {flood.connected: 500, kernel.tls: 1000}
    timeout: 2m

  - name: internal clients are locked out
    connect: [internal]
    for: 3s
    assert: {internal.connected: 0, internal.waiting: 100, kernel.served.max: 500}

  - name: limit the TLS connections
    config: {broker1: {max.ssl.connections: 350}}

  - name: internal clients get in
    until: {internal.connected: 100, flood.connected: 350, kernel.served: 450}
    timeout: 2m

  - name: the flood goes on, and 50 slots stay free
    for: 2s
    assert: {flood.waiting: 650, kernel.served.max: 450, internal.dropped: 0}

  - disconnect: [flood, internal]

  - name: the limit also protects them when all connect at once
    connect: [flood, internal]
    until: {internal.connected: 100, flood.connected: 350}
    timeout: 2m
