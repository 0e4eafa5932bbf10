# A consumer that cannot reach one of three leaders is not working, although the topic is empty and its commits may succeed.
name: real-leaders
brokers: 3
subnets:
  far: {count: 2, from: 10.2.0.0/16, link: {rtt: 10ms}}
topics: {t: {partitions: 6}}
clients:
  classic: {count: 3, app: java-consumer, real: true, topic: t, from: far-1, rate: 2}
  async: {count: 2, app: java-consumer, real: true, topic: t, from: far-1, properties: {group.protocol: consumer}}
  rdkafka: {count: 4, app: librdkafka-consumer, real: true, topic: t, from: far}
steps:
  - connect: [classic, async, rdkafka]
    until: {working: 9}
    timeout: 2m
  - cut: [far-1, broker2]
    for: 4s
  - until: {classic.working: 0, async.working: 0, rdkafka.working: 2}
    timeout: 2m
  - heal: [far-1, broker2]
    until: {working: 9}
    timeout: 2m
