# Limits act on exactly the file's clients, and each ended connection is counted once.
name: limits
nodes:
  broker1:
    kind: broker
    config: {max.connections: 10, max.connections.per.ip.overrides: "10.1.0.200:3"}
subnets:
  dc: {cidr: 10.1.0.0/24}
clients:
  apps: {count: 15, from: 10.1.0.0/25, listener: PLAINTEXT}
  nat: {count: 5, from: 10.1.0.200, listener: SSL, user: alice}
  wrong: {count: 2, listener: SASL_SSL, user: bob, password: guess}
  paced: {count: 4, listener: SSL, rate: 4}
  mute: {count: 2, behaviour: silent}
steps:
  - connect: apps
    until: {connected: 10, kernel.established: 15}
    assert: {waiting: 5, broker.connections: 10, kernel.served.max: 10, kernel.tls: 0, attempts: 15, admission.max: "> 0s", broker.rss: "> 1MiB"}
  - name: the runner takes no slot, and evicts nobody
    config: {broker1: {max.connections: 14}}
    until: {connected: 14}
    assert: {dropped: 0, attempts: 0, broker1.kernel.served.max: 14}
  - disconnect: apps
    how: rst
    until: {kernel.established: 0, broker.connections: 0}
    assert: {connected: 0, waiting: 0, dropped: 0}
  - connect: [nat, wrong]
    until: {waiting: 0}
    assert: {nat.connected: 3, nat.refused: 2, wrong.failed: 2, dropped: 0, kernel.served.max: "<= 5"}
  - name: waiting is not 0 between two arrivals
    connect: paced
    until: {waiting: 0}
    assert: {paced.connected: 4, handshake.max: "> 0s", connect.p50: "> 0s"}
  - connect: mute
    until: {kernel.established: 9}
    assert: {mute.connected: 0, mute.waiting: 2, kernel.served: 7}
  - kill: broker1
    until: {dropped: 7, mute.refused: 2, kernel.established: 0}
  - disconnect: [nat, wrong, paced, mute]
  - start: broker1
  - {connect: apps, until: {apps.connected: 14}}
  - disconnect: apps
  - {connect: [nat, wrong, paced], until: {nat.connected: 3, wrong.failed: 2, paced.connected: 4}}
