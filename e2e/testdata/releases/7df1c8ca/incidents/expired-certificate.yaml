# yaml-language-server: $schema=../../docs/lab.schema.json
# A client certificate expires, and nothing happens until the next deployment.
#
# The trouble: a broker checks a certificate only in the handshake. Open connections go on working after it has expired, so no alert
# fires. Every new connection fails, and a restart of the clients turns that into an outage.
# The remedy: issue a new certificate, and restart clients only once they have it.
#
#   sudo brokerlab run examples/incidents/expired-certificate.yaml
name: expired-certificate

nodes:
  broker1:
    kind: broker
    config:
      listener.name.ssl.ssl.client.auth: required

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 3}

clients:
  service: {count: 10, listener: SSL, user: alice, behaviour: produce, topic: orders, every: 200ms, reconnect: java}
  jobs: {count: 3, listener: SSL, user: alice, behaviour: produce, topic: orders, every: 200ms, reconnect: java, lifetime: 500ms}

steps:
  - name: short jobs connect and write
    connect: jobs
    until: {records: ">= 3"}
    timeout: 2m

  - name: the certificate has eight seconds left
    certificate: {user: alice, valid-for: 8s}

  - name: the service connects with it
    connect: service
    until: {service.connected: 10}
    timeout: 2m

  - name: it expires, and new connections fail
    until: {jobs.failed: ">= 3", jobs.connected: 0}
    timeout: 2m
    assert: {service.dropped: 0}

  - name: the service's open connections go on
    until: {service.records: ">= 20"}
    timeout: 2m
    assert: {service.connected: 10, service.dropped: 0, jobs.connected: 0}

  - name: after a restart the service is down too
    disconnect: service
  - connect: service
    until: {service.failed: ">= 10"}
    timeout: 2m
    assert: {connected: 0}

  - name: a new certificate lets all connect
    certificate: {user: alice}
    until: {service.connected: 10, service.records: ">= 10", jobs.records: ">= 3"}
    timeout: 2m

  - disconnect: service

  - name: the new certificate also works after a new start
    connect: service
    until: {service.connected: 10, service.records: ">= 10", jobs.records: ">= 3"}
    timeout: 2m
