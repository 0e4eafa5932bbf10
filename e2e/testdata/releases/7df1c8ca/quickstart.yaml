# yaml-language-server: $schema=../docs/lab.schema.json
# One broker with Kafka's four security protocols, and six subnets in IPv4 and IPv6.
#
#   brokerlab lab up examples/quickstart.yaml
#   brokerlab lab exec quickstart office -- kcat -L -b broker1:9092
#   kcat -F /run/brokerlab/quickstart/properties/exposed_29195/alice.kcat -L
#   brokerlab lab down quickstart
name: quickstart

nodes:
  broker1:
    kind: broker
    config:
      num.network.threads: 3
    expose:
      - 29192 # 127.0.0.1:29192 on the host
      - {port: 29195, protocol: SASL_SSL}

subnets:
  office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
  cloud: {cidr: [10.2.0.0/16, "fd00:2::/64"]}
  branch: {cidr: 10.3.0.0/28}
  vpn: {cidr: 172.20.0.0/16}
  partner: {cidr: "fd00:3::/64"}
  mobile: {cidr: "2001:db8:4::/48"}

users:
  admin: {}
  alice: {}
  bob: {}
