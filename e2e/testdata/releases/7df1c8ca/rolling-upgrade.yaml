# A rolling upgrade of three Apache Kafka nodes from 4.3 to 4.4. Kafka refuses ACLs with CIDR hosts until
# metadata.version is 4.4-IV1 or later.
#
#   brokerlab lab up examples/rolling-upgrade.yaml
#   shell="brokerlab lab exec rolling-upgrade office --"
#   files=/run/brokerlab/rolling-upgrade/properties/sasl_ssl
#   admin="--bootstrap-server kafka1:9095,kafka2:9095,kafka3:9095 --command-config $files/admin.properties"
#   echo hello | $shell kcat -F $files/admin.kcat -P -t orders
#   brokerlab lab restart rolling-upgrade kafka1 --kafka-version 4.4.0
#   brokerlab lab restart rolling-upgrade kafka2 --kafka-version 4.4.0
#   brokerlab lab restart rolling-upgrade kafka3 --kafka-version 4.4.0
#   rule="--add --allow-principal User:alice --allow-host 10.1.0.0/24 --operation Read --topic orders"
#   ! $shell brokerlab acls $admin $rule
#   $shell brokerlab features $admin upgrade --release-version 4.4
#   $shell brokerlab acls $admin $rule
#   $shell kcat -F $files/alice.kcat -C -t orders -o beginning -e
#   brokerlab lab down rolling-upgrade
name: rolling-upgrade
nodes:
  kafka1:
    kind: kafka
    cluster: upgraded
    version: 4.3.0
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
    env: {KAFKA_HEAP_OPTS: -Xmx256m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}
  kafka2:
    kind: kafka
    cluster: upgraded
    version: 4.3.0
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
    env: {KAFKA_HEAP_OPTS: -Xmx256m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}
  kafka3:
    kind: kafka
    cluster: upgraded
    version: 4.3.0
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
    env: {KAFKA_HEAP_OPTS: -Xmx256m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}
topics:
  orders: {}
subnets:
  office: {cidr: 10.1.0.0/24}
