# yaml-language-server: $schema=../docs/lab.schema.json
# HAProxy as a TCP load balancer in front of a broker, with TLS passed through.
# The broker sees every client of SSL and SASL_SSL at HAProxy's address, 192.0.2.20. Needs haproxy (apt install haproxy).
#
#   brokerlab lab up examples/load-balancer.yaml
#   brokerlab lab exec load-balancer office -- kcat -F /run/brokerlab/load-balancer/properties/sasl_ssl/alice.kcat -L
#   brokerlab lab exec load-balancer office -- brokerlab connections list --bootstrap-server lb:9093 --command-config /run/brokerlab/load-balancer/properties/ssl/alice.properties
#   brokerlab lab down load-balancer
name: load-balancer

nodes:
  broker1:
    kind: broker
    addresses: [192.0.2.10]
    config:
      # Clients connect to the advertised address, so it has to be the load balancer's. The broker's certificate gets that name too.
      # PLAINTEXT (9092) and SASL_PLAINTEXT (9094) stay direct.
      advertised.listeners: SSL://lb:9093,SASL_SSL://lb:9095
  lb:
    kind: exec
    addresses: [192.0.2.20]
    cmd: [haproxy, -db, -f, load-balancer.cfg] # relative to this file
    ports: [9093, 9095]

subnets:
  office: {cidr: 10.1.0.0/22}
