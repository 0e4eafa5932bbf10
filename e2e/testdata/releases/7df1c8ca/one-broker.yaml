# yaml-language-server: $schema=../docs/lab.schema.json
# The smallest lab: one broker and one subnet.
#
#   brokerlab lab up examples/one-broker.yaml
#   echo hello | brokerlab lab exec one-broker office -- kcat -P -t greetings -b broker1:9092
#   brokerlab lab exec one-broker office -- kcat -C -t greetings -b broker1:9092 -o beginning -e
#   brokerlab lab down one-broker
name: one-broker

nodes:
  broker1: {kind: broker}

subnets:
  office: {cidr: 10.1.0.0/24}
