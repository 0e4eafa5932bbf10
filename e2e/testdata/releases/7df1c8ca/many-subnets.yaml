# yaml-language-server: $schema=../docs/lab.schema.json
# One broker and 200 dual-stack subnets.
#
#   brokerlab lab up examples/many-subnets.yaml
#   brokerlab lab exec many-subnets many-1 -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab exec many-subnets many-200 -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab down many-subnets
name: many-subnets

nodes:
  broker1:
    kind: broker

subnets:
  many:
    count: 200
    from: [10.8.0.0/13, "fd00:8::/48"]
    prefix: [24, 64]
