# The connections of the snapshots beside this file. The brokerlab in $PATH lists them.
name: snapshot
brokers: 1
subnets: {dc: {cidr: 10.1.0.0/24}, v6: {cidr: "2001:db8:1::/64"}}
clients:
  plain: {count: 1, from: 10.1.0.9, software: sarama/1.43}
  tls: {count: 2, from: v6, listener: SSL, user: alice, software: librdkafka/2.6.1}
  nat: {count: 3, from: 10.1.0.7, listener: SASL_SSL, user: bob, software: apache-kafka-java/3.9.1}
steps:
  - {connect: [plain, tls, nat], until: {connected: 6}, timeout: 2m}
  - exec: {in: broker1, cmd: 'brokerlab connections list --lab $BROKERLAB_LAB --format json >snapshot.json'}
  - exec: {in: broker1, cmd: 'brokerlab connections list --lab $BROKERLAB_LAB --wide --format json >snapshot-wide.json'}
