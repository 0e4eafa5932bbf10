# yaml-language-server: $schema=../docs/lab.schema.json
# All of 10.0.0.0/8 as client addresses. The host's routes and VPN are not affected.
#
#   brokerlab lab up examples/whole-ten.yaml
#   brokerlab lab exec whole-ten ten -- brokerlab connections list --bootstrap-server broker1:9092
#   brokerlab lab down whole-ten
name: whole-ten

nodes:
  broker1:
    kind: broker
    addresses: [192.168.0.10]

subnets:
  ten: {cidr: 10.0.0.0/8}
