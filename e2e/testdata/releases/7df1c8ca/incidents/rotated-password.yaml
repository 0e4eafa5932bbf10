# yaml-language-server: $schema=../../docs/lab.schema.json
# A SCRAM password is rotated and nothing happens, until the next deployment: the new instances cannot log in.
#
# The trouble: a broker checks a password only when a client authenticates, so open connections hide that the applications still have
# the old one. Giving them the new one is not enough either: the libraries read it once, when the client is created.
# The remedy: restart all applications with the new password, also those that still work.
#
#   sudo brokerlab run examples/incidents/rotated-password.yaml
#   sudo brokerlab run examples/incidents/rotated-password.yaml --real --target kafka
name: rotated-password

nodes:
  broker1: {kind: broker}

subnets:
  dc: {cidr: 10.1.0.0/24}

users:
  alice: {}

topics:
  orders: {partitions: 1}

clients:
  running: {count: 3, app: librdkafka-producer, topic: orders, every: 250ms, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512}
  deployed: {count: 3, app: java-producer, topic: orders, every: 250ms, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512}

steps:
  - name: the applications work
    connect: running
    until: {working: 3}
    timeout: 2m

  - name: the password changes, and nobody notices
    password: {alice: rotated-secret}
    until: {working: 3}
    assert: {errors: 0}

  - name: new instances are locked out
    connect: deployed
    until: {deployed.working: 0, deployed.attempts: ">= 12", running.working: 3}
    timeout: 2m
    assert: {deployed.records: 0}

  - name: they do not read the new password while they run
    use-password: {running: rotated-secret, deployed: rotated-secret}
    until: {deployed.working: 0, deployed.attempts: ">= 9"}
    timeout: 2m
    assert: {deployed.records: 0}

  - name: stop the applications
    disconnect: [running, deployed]

  - name: started again, all of them work
    connect: [running, deployed]
    until: {working: 6}
    timeout: 2m
