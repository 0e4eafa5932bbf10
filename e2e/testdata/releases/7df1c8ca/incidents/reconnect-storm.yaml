# yaml-language-server: $schema=../../docs/lab.schema.json
# A reconnect storm: a broker restarts, and all of its clients come back at once.
#
# The trouble: the broker admits 2 connections per second. That is enough on a normal day, but 450 clients now need minutes.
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
    timeout: 2m

  - name: limit the connection creation rate
    config: {broker1: {max.connection.creation.rate: 2}}

  - name: most clients still wait 15 seconds after a restart
    restart: broker1
    for: 15s # from when the broker listens, so its startup time does not count
    assert: {dropped: ">= 450", waiting: ">= 350", failed: 0}

  - name: raise the limit
    config: {broker1: {max.connection.creation.rate: 2000}}

  - name: the waiting clients get in
    until: {connected: 450}
    timeout: 2m # at the old rate they would need at least three minutes

  - name: the clients return after the next restart
    restart: broker1
    until: {connected: 450}
    timeout: 2m
    assert:
      admission.p99: "< 110s" # includes the broker's startup, which is slow for Apache Kafka
      failed: 0
      kernel.tls: 450
      kernel.overflows: 0
