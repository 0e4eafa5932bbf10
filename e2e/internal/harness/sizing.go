package harness

// Deployments of Kafka with a heap of 320 MiB and a memory limit of 768 MiB.
const (
	LimitedKafkaResource = `apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: {name: shop}
spec:
  kafka:
    listeners:
      - {name: tls, port: 9093, type: internal, tls: true, authentication: {type: scram-sha-512}}
    jvmOptions: {-Xms: 320m, -Xmx: 320m}
    resources: {limits: {memory: 768Mi}}
`
	LimitedComposeService = `services:
  kafka:
    image: apache/kafka:4.4.0
    mem_limit: 768m
    ulimits: {nofile: 1024}
    environment:
      KAFKA_HEAP_OPTS: -Xms320m -Xmx320m
      KAFKA_LISTENERS: SSL://:9093
      KAFKA_INTER_BROKER_LISTENER_NAME: SSL
`
)
