# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE
name: gate
nodes:
  my-broker:
    kind: broker
    config-file: config
    # Review each change here. For "present", only adding or removing the key counts.
    accepted:
      authorizer.class.name: org.openpolicyagent.kafka.OpaAuthorizer
      brokers: 3
      controller.listener.names: CONTROLPLANE-9090
      inter.broker.listener.name: REPLICATION-9091
      listener.name.apps-9094.sasl.enabled.mechanisms: OAUTHBEARER
      listener.name.controlplane-9090.ssl.client.auth: required
      listener.name.replication-9091.ssl.client.auth: required
      listener.security.protocol.map: "CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL,APPS-9094:SASL_SSL"
      listeners: "CONTROLPLANE-9090://0.0.0.0:9090,REPLICATION-9091://0.0.0.0:9091,APPS-9094://0.0.0.0:9094"
      log.retention.hours: 24
      opa.authorizer.cache: true
      principal.builder.class: io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder
      sasl.enabled.mechanisms: ""
      spec.kafka.authorization.allowOnError: false
      spec.kafka.authorization.type: opa
      spec.kafka.authorization.url: "sha256:3639ba5c21b039e8"
      spec.kafka.listeners.apps.authentication.accessTokenIsJwt: true
      spec.kafka.listeners.apps.authentication.type: oauth
      spec.kafka.listeners.apps.configuration.bootstrap.nodePort: 32100
      spec.kafka.listeners.apps.configuration.brokers.0.advertisedHost: k.invalid
      spec.kafka.listeners.apps.networkPolicyPeers.0.podSelector.matchLabels.app: web
      spec.kafka.listeners.apps.type: nodeport
      super.users: "User:CN=cluster-operator,O=io.strimzi;User:CN=shop-kafka,O=io.strimzi;User:CN=shop-entity-topic-operator,O=io.strimzi;User:CN=shop-entity-user-operator,O=io.strimzi;User:CN=shop-kafka-exporter,O=io.strimzi;User:CN=shop-cruise-control,O=io.strimzi"

# Everything below is made up. Edit the counts and the subnet to match your applications.
subnets:
  apps: {cidr: 10.1.0.0/16}
topics:
  apps-9094-events: {}
users:
  apps-9094-app: {}
acls:
  - {principal: "User:apps-9094-app", operation: WRITE, resource: "Topic:apps-9094-events"}
  - {principal: "User:apps-9094-app", operation: READ, resource: "Topic:apps-9094-events"}
  - {principal: "User:apps-9094-app", operation: READ, resource: "Group:apps-9094-consumers"}
clients:
  apps-9094-producers: {count: 2, app: java-producer, topic: apps-9094-events,
    listener: APPS-9094, protocol: SASL_SSL, user: apps-9094-app}
  apps-9094-consumers: {count: 2, app: java-consumer, topic: apps-9094-events,
    listener: APPS-9094, protocol: SASL_SSL, user: apps-9094-app}
steps:
  - name: "connect all"
    connect: [apps-9094-producers, apps-9094-consumers]
    until: {working: 100%}
  - restart: my-broker
    until: {working: 100%}
    timeout: 60s
