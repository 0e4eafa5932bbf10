# yaml-language-server: $schema=../docs/lab.schema.json
# One listener for each of Kafka's security protocols, with custom names. The SSL listener requires a client certificate.
#
#   brokerlab lab up examples/four-protocols.yaml
#   cd /run/brokerlab/four-protocols/properties
#   brokerlab lab exec four-protocols office -- kcat -F open/anonymous.kcat -L
#   brokerlab lab exec four-protocols office -- kcat -F machines/alice.kcat -L
#   brokerlab lab exec four-protocols office -- kcat -F inside/alice.kcat -L
#   brokerlab lab exec four-protocols office -- kcat -F people/alice.kcat -L
#   brokerlab lab exec four-protocols office -- brokerlab connections list --bootstrap-server broker1:29093 --command-config machines/alice.properties
#   brokerlab lab down four-protocols
name: four-protocols

nodes:
  broker1:
    kind: broker
    listeners: ["OPEN://:29092", "MACHINES://:29093", "INSIDE://:29094", "PEOPLE://:29095"]
    config:
      listener.security.protocol.map: OPEN:PLAINTEXT,MACHINES:SSL,INSIDE:SASL_PLAINTEXT,PEOPLE:SASL_SSL
      listener.name.machines.ssl.client.auth: required

subnets:
  office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}

users:
  admin: {}
  alice: {password: "a long one"}
