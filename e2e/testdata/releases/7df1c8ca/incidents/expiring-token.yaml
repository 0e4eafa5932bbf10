# yaml-language-server: $schema=../../docs/lab.schema.json
# Producers lose their connections at a fixed interval, which is the lifetime of their OAuth tokens.
#
# The trouble: a SASL session ends with its token. Kafka closes the connection at the next request of a client that has not
# authenticated again (KIP-368), as old libraries do not. The client comes back with a new token, and is dropped again.
# The remedy: a client that authenticates again on the open connection, before its token expires.
#
#   sudo brokerlab run examples/incidents/expiring-token.yaml
name: expiring-token

nodes:
  broker1:
    kind: kafka
    env: {KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1} # a faster start
    config:
      listener.name.sasl_ssl.sasl.enabled.mechanisms: OAUTHBEARER
      connections.max.reauth.ms: 3600000 # the token expires much earlier

subnets:
  dc: {cidr: 10.1.0.0/24}

users:
  alice: {}

topics:
  orders: {partitions: 1}

clients:
  old:
    {count: 5, listener: SASL_SSL, user: alice, mechanism: OAUTHBEARER, token-lifetime: 4s, behaviour: produce, topic: orders, reconnect: java, reauthenticate: false}
  upgraded:
    {count: 5, listener: SASL_SSL, user: alice, mechanism: OAUTHBEARER, token-lifetime: 4s, behaviour: produce, topic: orders, reconnect: java}

steps:
  - name: both kinds of producer work
    connect: [old, upgraded]
    until: {connected: 10, old.records: ">= 5", upgraded.records: ">= 5"}
    timeout: 2m

  - name: the old ones are dropped with each token, and the upgraded ones never
    until: {old.dropped: ">= 10"}
    timeout: 2m
    assert: {old.failed: 0, upgraded.dropped: 0, upgraded.attempts: 0, upgraded.connected: 5, upgraded.records: ">= 10"}
