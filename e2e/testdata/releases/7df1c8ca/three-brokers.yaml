# yaml-language-server: $schema=../docs/lab.schema.json
# Shared engine mode: three brokers form one cluster and keep their topics in an engine that only they can reach.
# An ACL or config change on one broker applies to all.
#
#   brokerlab lab up examples/three-brokers.yaml
#   shell="brokerlab lab exec three-brokers office --"
#   admin="--command-config /run/brokerlab/three-brokers/properties/sasl_ssl/admin.properties"
#   alice=/run/brokerlab/three-brokers/properties/sasl_ssl/alice.kcat
#   echo hello | $shell kcat -F $alice -P -t orders -p 2
#   $shell kcat -F $alice -C -t orders -o beginning -c 1
#   $shell brokerlab cluster show --bootstrap-server broker1:9095 $admin
#   ! $shell bash -c "echo > /dev/tcp/engine/9192"
#   brokerlab lab kill three-brokers broker2
#   $shell brokerlab acls --bootstrap-server broker1:9095 $admin --add --allow-principal User:bob --operation Read --topic orders
#   $shell brokerlab acls --bootstrap-server broker3:9095 $admin --list --principal User:bob
#   brokerlab lab start three-brokers broker2
#   $shell brokerlab acls --bootstrap-server broker2:9095 $admin --list --principal User:bob
#   $shell brokerlab connections list --bootstrap-server broker1:9095 $admin
#   $shell brokerlab clients list --bootstrap-server broker1:9095 $admin
#   brokerlab lab down three-brokers
name: three-brokers
brokers: 3
defaults:
  broker:
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      client.config.policy.class.name: store
      broker.session.timeout.ms: 3000
      broker.heartbeat.interval.ms: 500
topics:
  orders: {partitions: 3}
acls:
  - {principal: "User:alice", operation: All, resource: "Topic:orders"}
subnets:
  office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
