# yaml-language-server: $schema=../docs/lab.schema.json
# Apache Kafka beside a brokerlab broker, with the same users, certificates, listeners and configs. Needs Java, and Maven
# if Kafka has not been fetched yet.
#
#   brokerlab lab up examples/kafka.yaml
#   echo hello | brokerlab lab exec kafka office -- kcat -b kafka1:9092 -P -t test
#   brokerlab lab exec kafka office -- kcat -b kafka1:9092 -C -t test -o beginning -e
#   brokerlab lab exec kafka office -- kcat -b broker1:9092 -L
#   brokerlab kernel show --lab kafka
#   brokerlab lab down kafka
name: kafka
nodes:
  kafka1:
    kind: kafka
    version: 4.4.0                     # or home: a directory with a Kafka release
    config: {max.connections.per.ip: 100}
    env:                               # as for Kafka's scripts; these settings save CPU time at the start
      KAFKA_HEAP_OPTS: -Xms128m -Xmx512m
      KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1
  broker1:
    kind: broker
    config: {max.connections.per.ip: 100}
subnets:
  office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
