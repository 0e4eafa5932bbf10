# Run with --set advertised.listeners=PLAINTEXT://HOST:9092.
name: real-advertised
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients:
  jp: {count: 2, app: java-producer, topic: t}
  jc: {count: 2, app: java-consumer, topic: t}
  rp: {count: 2, app: librdkafka-producer, topic: t}
  rc: {count: 2, app: librdkafka-consumer, topic: t}
steps:
  - connect: [jp, jc, rp, rc]
    until: {jp.working: 2, jc.working: 2, rp.working: 2, rc.working: 2}
    timeout: 30s
