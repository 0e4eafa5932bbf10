# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE
name: gate
nodes:
  my-broker:
    kind: broker
    config-file: config
    # Review each change here. For "present", only adding or removing the key counts.
    accepted:
      advertised.listeners: "INTERNAL://kafka1.invalid:9092,CLIENTS://kafka1.invalid:9094"
      inter.broker.listener.name: INTERNAL
      listener.security.protocol.map: "INTERNAL:PLAINTEXT,CLIENTS:SSL"
      listeners: "INTERNAL://:9092,CLIENTS://:9094"
      log.dirs: /nowhere
      log.retention.hours: 168
      max.connections: 100
      ssl.keystore.location: /nowhere/broker.jks
      ssl.keystore.password: present

# Everything below is made up. Edit the counts and the subnet to match your applications.
subnets:
  apps: {cidr: 10.1.0.0/16}
topics:
  internal-events: {}
  clients-events: {}
clients:
  internal-producers: {count: 2, app: java-producer, topic: internal-events,
    listener: INTERNAL, protocol: PLAINTEXT}
  internal-consumers: {count: 2, app: java-consumer, topic: internal-events,
    listener: INTERNAL, protocol: PLAINTEXT}
  clients-producers: {count: 2, app: java-producer, topic: clients-events,
    listener: CLIENTS, protocol: SSL}
  clients-consumers: {count: 2, app: java-consumer, topic: clients-events,
    listener: CLIENTS, protocol: SSL}
steps:
  - name: "connect all"
    connect: [internal-producers, internal-consumers, clients-producers, clients-consumers]
    until: {working: 100%}
  - restart: my-broker
    until: {working: 100%}
    timeout: 60s
