apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata:
  name: shop
  namespace: kafka
  labels: {team: platform}
  annotations: {strimzi.io/pause-reconciliation: "false", example.com/owner: platform}
spec:
  kafka:
    version: 4.2.0
    metadataVersion: 4.2-IV0
    image: registry.example.com/kafka:4.2.0
    rack: {topologyKey: topology.kubernetes.io/zone}
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
      - name: apps
        port: 9094
        type: loadbalancer
        tls: true
        authentication: {type: tls}
        networkPolicyPeers: [{podSelector: {matchLabels: {app: web}}}]
        configuration:
          maxConnections: 500
          loadBalancerSourceRanges: [10.0.0.0/8]
          brokerCertChainAndKey: {secretName: apps, certificate: tls.crt, key: tls.key}
          bootstrap: {annotations: {example.com/internal: "true"}, labels: {a: b}}
          brokers: [{broker: 0, advertisedHost: k0.example.com}]
    authorization: {type: simple, superUsers: [CN=admin]}
    quotas: {type: kafka, producerByteRate: 1000000}
    config:
      min.insync.replicas: 2
      num.io.threads: 16
      broker.rack: a
      example.api.token: MARKER
    logging: {type: inline, loggers: {rootLogger.level: INFO}}
    metricsConfig: {type: strimziMetricsReporter}
    livenessProbe: {timeoutSeconds: 5}
    template:
      podDisruptionBudget: {maxUnavailable: 1}
      pod: {metadata: {labels: {a: b}}, terminationGracePeriodSeconds: 120}
  clusterCa: {generateCertificateAuthority: true, validityDays: 365}
  maintenanceTimeWindows: ["* * 0-1 ? * SUN"]
  entityOperator:
    topicOperator: {}
    userOperator: {watchedNamespace: apps, logging: {type: inline}}
  kafkaExporter: {topicRegex: ".*"}
