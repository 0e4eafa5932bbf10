# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE --strict
name: gate
nodes:
  my-broker:
    kind: broker
    config-file: config
    # The file's values that a lab cannot test. With --strict, a change needs your review, except behind "present".
    accepted:
      authorization.allowOnError: false
      authorization.url: present
      authorizer.class.name: org.openpolicyagent.kafka.OpaAuthorizer
      brokers: 3
      controller.listener.names: CONTROLPLANE-9090
      listener.name.apps-9094.addresses: "bootstrap.nodePort=32100,broker0.advertisedHost=k.invalid"
      listener.name.apps-9094.authentication.accessTokenIsJwt: true
      listener.name.apps-9094.sasl.enabled.mechanisms: OAUTHBEARER
      listener.name.controlplane-9090.ssl.client.auth: required
      listener.name.replication-9091.ssl.client.auth: required
      listener.security.protocol.map: "CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL,APPS-9094:SASL_SSL"
      listeners: "CONTROLPLANE-9090://0.0.0.0:9090,REPLICATION-9091://0.0.0.0:9091,APPS-9094://0.0.0.0:9094"
      opa.authorizer.cache: present
      principal.builder.class: io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder
      sasl.enabled.mechanisms: ""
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
  - name: connect all
    connect: [apps-9094-producers, apps-9094-consumers]
    until: {working: 100%}
  - restart: my-broker
    until: {working: 100%}
    timeout: 60s
