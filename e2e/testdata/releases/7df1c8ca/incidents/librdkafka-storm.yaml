# yaml-language-server: $schema=../../docs/lab.schema.json
# A broker dies, and librdkafka consumers flood its address with connection attempts.
#
# The trouble: when all brokers are down, librdkafka bootstraps again and forgets its backoff. Each consumer then makes up to 20 attempts
# per second, whatever reconnect.backoff.max.ms says. Firewalls, NAT gateways and load balancers see all of them.
# The remedy: metadata.recovery.strategy=none keeps the backoff. The price is that such a client cannot find a cluster whose brokers have
# all changed their addresses.
#
#   sudo brokerlab run examples/incidents/librdkafka-storm.yaml
#   sudo brokerlab run examples/incidents/librdkafka-storm.yaml --real
name: librdkafka-storm

nodes:
  broker1: {kind: broker}

subnets:
  before: {cidr: 10.1.0.0/24}
  after: {cidr: 10.2.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  defaults: {count: 10, app: librdkafka-consumer, topic: orders, from: before}
  tuned:
    count: 10
    app: librdkafka-consumer
    topic: orders
    from: after
    properties: {metadata.recovery.strategy: none}

steps:
  - connect: [defaults, tuned]
    until: {working: 20}
    timeout: 2m

  - kill: broker1
    for: 3s

  - name: the defaults make a storm, and the tuned consumers back off
    for: 10s
    assert: {working: 0, before.kernel.attempts: "> 600", after.kernel.attempts: "< 150"}

  - name: both return with the broker
    start: broker1
    until: {working: 20}
    timeout: 2m
