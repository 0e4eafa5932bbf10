# yaml-language-server: $schema=../docs/lab.schema.json
# Clients that share one address, as behind NAT, beside clients with their own addresses.
# No packet is rewritten: to a broker, its limits and the kernel, a subnet with a single address looks the same as NAT.
#
#   brokerlab lab up examples/nat.yaml
#   brokerlab lab exec nat behind-nat -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab exec nat open -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab down nat
name: nat

nodes:
  broker1: {kind: broker}

subnets:
  behind-nat: {cidr: 203.0.113.7/32}
  open: {cidr: 198.51.100.0/24}
