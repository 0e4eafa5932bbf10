# yaml-language-server: $schema=../docs/lab.schema.json
# A broker with IPv4 and IPv6, and clients with either or both.
#
#   brokerlab lab up examples/dual-stack.yaml
#   brokerlab lab exec dual-stack old -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab exec dual-stack new -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab exec dual-stack both -- brokerlab connections list --bootstrap-server 192.0.2.10:9092
#   brokerlab lab exec dual-stack both -- brokerlab connections list --bootstrap-server '[2001:db8::10]:9092'
#   brokerlab lab down dual-stack
name: dual-stack

nodes:
  broker1:
    kind: broker
    addresses: [192.0.2.10, "2001:db8::10"]

subnets:
  old: {cidr: 10.1.0.0/24}
  new: {cidr: "2001:db8:1::/64"}
  both: {cidr: [10.2.0.0/24, "2001:db8:2::/64"]}
