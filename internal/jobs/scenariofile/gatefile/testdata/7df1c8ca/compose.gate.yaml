# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE
name: gate
nodes:
  my-broker:
    kind: broker
    config-file: config
    # Review each change here. For "present", only adding or removing the key counts.
    accepted:
      advertised.host.name: "${...}"
      advertised.listeners: "IN://kafka:9092,OUT://k1.example.com:${...}"
      brokers: 1
      compression.type: "${...}"
      heap: "1g"
      inter.broker.listener.name: IN
      listener.security.protocol.map: "IN:PLAINTEXT,OUT:PLAINTEXT"
      listeners: "IN://:9092,OUT://:9094"
      log.retention.hours: 168
      max.connections: 500
      offsets.topic.replication.factor: 1
      service.hostname: kafka
      service.ports: "9094:9094"
      zookeeper.connect: "zk:2181"

# Everything below is made up. Edit the counts and the subnet to match your applications.
subnets:
  apps: {cidr: 10.1.0.0/16}
topics:
  in-events: {}
  out-events: {}
clients:
  in-producers: {count: 2, app: java-producer, topic: in-events,
    listener: IN, protocol: PLAINTEXT}
  in-consumers: {count: 2, app: java-consumer, topic: in-events,
    listener: IN, protocol: PLAINTEXT}
  out-producers: {count: 2, app: java-producer, topic: out-events,
    listener: OUT, protocol: PLAINTEXT}
  out-consumers: {count: 2, app: java-consumer, topic: out-events,
    listener: OUT, protocol: PLAINTEXT}
steps:
  - name: "connect all"
    connect: [in-producers, in-consumers, out-producers, out-consumers]
    until: {working: 100%}
  - restart: my-broker
    until: {working: 100%}
    timeout: 60s
