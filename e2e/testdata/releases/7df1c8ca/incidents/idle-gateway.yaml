# yaml-language-server: $schema=../../docs/lab.schema.json
# A gateway silently drops idle connections, and the next request on each of them times out.
#
# The trouble: the clients are quiet for longer than the gateway's idle timeout. Neither end gets a FIN or RST, so the clients wait out
# their request timeout, and the broker keeps the dead connections beside the new ones.
# The remedy: clients that send a request more often than the idle timeout, as with a lower metadata.max.age.ms.
# Real gateways wait for minutes; the times here are scaled down.
#
#   sudo brokerlab run examples/incidents/idle-gateway.yaml
name: idle-gateway

nodes:
  broker1:
    kind: broker
    config: {socket.listen.backlog.size: 4096}

subnets:
  cloud: {cidr: 10.2.0.0/22, link: {rtt: 10ms, idle-timeout: 5s}}

clients:
  quiet: {count: 300, listener: SASL_SSL, user: alice, behaviour: metadata, every: 7s, request-timeout: 5s, reconnect: java}
  tuned: {count: 300, listener: SASL_SSL, user: alice, behaviour: metadata, every: 1s, request-timeout: 5s, reconnect: java}

steps:
  - connect: [quiet]
    until: {connected: 300}
    timeout: 2m

  - name: requests time out, and dead connections pile up at the broker
    until: {timeouts: ">= 300", dropped: ">= 300", kernel.established: ">= 600"}
    timeout: 2m

  - name: stop the quiet clients
    disconnect: [quiet]

  - name: start them with a request every second
    connect: [tuned]
    until: {connected: 300}
    timeout: 2m

  - name: the connections outlive the idle timeout
    for: 15s # longer than the idle timeout plus the request timeout
    assert: {timeouts: 0, dropped: 0, connected: 300, responses: ">= 1500"}
