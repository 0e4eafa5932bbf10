# yaml-language-server: $schema=../../docs/lab.schema.json
# A reconnect storm: a broker restarts, and all of its clients come back at once.
#
# The trouble: the broker admits 30 connections per second, so most of the 450 clients wait for seconds.
# The remedy: a rate that fits the number of clients. It is a dynamic config, and it survives the next restart.
#
#   sudo brokerlab run examples/incidents/reconnect-storm.yaml
name: reconnect-storm

nodes:
  broker1:
    kind: broker
    config:
      # A creation rate is an average over this many seconds. With the default of 11, a broker that has just started admits ten seconds'
      # worth of connections at once, and the limit never acts.
      quota.window.num: 2
      # Waiting clients queue here. With the default of 50 the kernel drops the others, and they retry ever more slowly.
      socket.listen.backlog.size: 4096
      listener.name.ssl.ssl.client.auth: required

subnets:
  dc: {cidr: 10.1.0.0/22}
  office: {cidr: 10.2.0.0/24}
  wan: {cidr: "fd00:2::/64", link: {rtt: 80ms, jitter: 5ms}}

clients:
  orders: {count: 300, from: dc, listener: SSL, user: alice, reconnect: java}
  tools: {count: 50, from: office, listener: SSL, user: bob, reconnect: franz-go}
  branches: {count: 100, from: wan, listener: SASL_SSL, user: bob, reconnect: librdkafka}

steps:
  - connect: [orders, tools, branches]
    until: {connected: 450}
    timeout: 90s

  - name: limit the connection creation rate
    config: {broker1: {max.connection.creation.rate: 30}}

  - name: the limit delays the clients after a restart
    restart: broker1
    until: {connected: 450}
    timeout: 90s
    assert:
      dropped: ">= 450"
      admission.p90: "> 10s" # the limit really acted
      admission.p99: "< 60s"
      failed: 0
      kernel.tls: 450

  - name: raise the limit
    config: {broker1: {max.connection.creation.rate: 2000}}

  - name: the clients return quickly after a restart
    restart: broker1
    until: {connected: 450}
    timeout: 90s
    assert:
      admission.p90: "< 10s"
      failed: 0
      kernel.tls: 450
      kernel.overflows: 0
