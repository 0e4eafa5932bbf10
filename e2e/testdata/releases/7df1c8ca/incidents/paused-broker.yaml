# yaml-language-server: $schema=../../docs/lab.schema.json
# A broker freezes, as in a long garbage collection, and clients with short timeouts pile up connections in its accept queue.
#
# The trouble: the kernel still completes connections, so a TCP health check passes. Producers with a short request.timeout.ms give up
# their connections and open new ones, which the broker has to work through when it wakes up.
# The remedy: a request timeout that is longer than the pause. Those producers wait, and continue on the connections that they have.
#
#   sudo brokerlab run examples/incidents/paused-broker.yaml
#   sudo brokerlab run examples/incidents/paused-broker.yaml --real
name: paused-broker

nodes:
  broker1:
    kind: broker
    config: {socket.listen.backlog.size: 4096}

subnets:
  dc: {cidr: 10.1.0.0/24}

topics:
  orders: {partitions: 1}

clients:
  hasty: {count: 10, app: java-producer, topic: orders, properties: {request.timeout.ms: 1000}}
  patient: {count: 10, app: java-producer, topic: orders, properties: {request.timeout.ms: 60000}}

steps:
  - connect: hasty
    until: {working: 10}
    timeout: 2m

  - name: the broker freezes, and the producers open new connections
    pause: broker1
    until: {hasty.attempts: ">= 10", kernel.established: ">= 30"} # 20 were open before
    timeout: 1m
    assert: {records: 0}

  - resume: broker1
    until: {working: 10}
    timeout: 2m

  - disconnect: hasty

  - name: start them with a request timeout of a minute
    connect: patient
    until: {patient.working: 10}
    timeout: 2m

  - name: they sit out the next pause
    pause: broker1
    for: 4s
    assert: {patient.attempts: 0, patient.records: 0}

  - name: and continue on the same connections
    resume: broker1
    until: {patient.working: 10}
    timeout: 2m
    assert: {patient.attempts: 0}
