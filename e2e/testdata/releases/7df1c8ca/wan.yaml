# yaml-language-server: $schema=../docs/lab.schema.json
# Clients behind slow, lossy links and a gateway that drops idle connections.
#
#   brokerlab lab up examples/wan.yaml
#   brokerlab lab exec wan branch -- kcat -L -b broker1:9092
#   brokerlab lab link wan branch --rtt 200ms --loss 1%
#   brokerlab lab down wan
name: wan

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}
  branch:
    cidr: [10.2.0.0/24, "fd00:2::/64"]
    link: {rtt: 80ms, jitter: 5ms, loss: 0.5%}
  cloud:
    cidr: 203.0.113.7/32 # one address, as behind NAT
    link: {rtt: 10ms, idle-timeout: 350s}
