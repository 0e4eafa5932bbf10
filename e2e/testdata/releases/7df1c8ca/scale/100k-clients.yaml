# yaml-language-server: $schema=../../docs/lab.schema.json
# 100,000 TLS clients connect from 200 IPv4 and IPv6 subnets.
#
# No client may fail, and the clients, the brokers' lists and the kernel must agree on every connection.
# Six brokers are enough for a limit of 20,000 file descriptors per process. If your limit is too low, the run is refused
# with the number of brokers that it needs. The runner starts as many worker processes as the clients need.
#
#   sudo brokerlab run examples/scale/100k-clients.yaml
name: clients-100k

brokers: 6
defaults:
  broker:
    config:
      connections.max.idle.ms: 3600000 # the first clients are idle until the last have connected
      socket.listen.backlog.size: 1024

subnets:
  sites: {count: 200, from: [10.8.0.0/16, "fd00:8::/48"]} # each has a /24 and a /64

clients:
  apps: {count: 100000, from: sites, listener: SSL, user: alice, parallel: 200, order: by-broker}

steps:
  - connect: apps
    until: {attempts: 100000, waiting: 0} # every client has connected or given up
    timeout: 30m
    assert: {connected: 100000, refused: 0, failed: 0, dropped: 0}

  - name: clients, brokers and kernel agree
    assert: {connected: 100000, broker.connections: 100000, kernel.tls: 100000, mismatches: 0}
