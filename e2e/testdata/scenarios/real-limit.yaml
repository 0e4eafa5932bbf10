# Ten consumers behind one address need more than ten connections. Ten with an address each do not.
name: real-limit
nodes: {broker1: {kind: broker, config: {max.connections.per.ip: 10}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {partitions: 2}}
clients:
  java: {count: 10, app: java-consumer, real: true, topic: t, from: 10.1.0.7}
  rdkafka: {count: 10, app: librdkafka-consumer, real: true, topic: t, from: 10.1.0.8}
  spread: {count: 10, app: java-consumer, real: true, topic: t, from: 10.1.0.64/26}
steps:
  - connect: [spread]
    until: {working: 10, connections: 30, dc.kernel.established: 30}
    timeout: 2m
  - connect: [java, rdkafka]
    until: {java.attempts: "> 60", rdkafka.attempts: "> 60"}
    timeout: 2m
  - for: 4s
    assert: {java.working: "< 10", rdkafka.working: "< 10"}
  - config: {broker1: {max.connections.per.ip: 100}}
    until: {working: 30}
    timeout: 2m
  - restart: broker1
    until: {working: 30}
    timeout: 2m
  - {until: {working: 30}, timeout: 2m}
  - disconnect: [java, rdkafka, spread]
    assert: {working: 0, connections: 0, dc.kernel.established: 0}
  - connect: [rdkafka]
    until: {working: 10}
    timeout: 2m
