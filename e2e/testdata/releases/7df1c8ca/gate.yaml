# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE
name: gate
nodes:
  my-broker:
    kind: broker
    config-file: server.properties
    # Review each change here. For "present", only adding or removing the key counts.
    accepted:
      advertised.listeners: "INTERNAL://kafka7.example.com:9092,CLIENTS://kafka7.example.com:9094,MACHINES://kafka7.example.com:9095"
      allow.everyone.if.no.acl.found: false
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      auto.create.topics.enable: false
      controller.listener.names: CONTROLLER
      controller.quorum.bootstrap.servers: "controller1.example.com:9093"
      inter.broker.listener.name: INTERNAL
      listener.security.protocol.map: "CONTROLLER:SSL,INTERNAL:SSL,CLIENTS:SASL_SSL,MACHINES:SSL"
      listeners: "INTERNAL://10.20.0.7:9092,CLIENTS://0.0.0.0:9094,MACHINES://0.0.0.0:9095"
      log.dirs: /var/lib/kafka
      node.id: 7
      num.partitions: 6
      process.roles: broker
      sasl.enabled.mechanisms: SCRAM-SHA-512
      ssl.client.auth: required
      ssl.keystore.location: /etc/kafka/kafka7.p12
      ssl.keystore.password: present
      ssl.principal.mapping.rules: "RULE:^CN=(.*?),OU=Services,.*$/$1/L,DEFAULT"
      super.users: "User:kafka;User:CN=admin,OU=Operations,O=Example"

# Everything below is made up. Edit the counts and the subnet to match your applications.
subnets:
  apps: {cidr: 10.1.0.0/16}
topics:
  internal-events: {}
  clients-events: {}
  machines-events: {}
users:
  clients-app: {}
  internal-app: {dn: "CN=internal-app,OU=Services,OU=x"}
  machines-app: {dn: "CN=machines-app,OU=Services,OU=x"}
acls:
  - {principal: "User:internal-app", operation: WRITE, resource: "Topic:internal-events"}
  - {principal: "User:internal-app", operation: READ, resource: "Topic:internal-events"}
  - {principal: "User:internal-app", operation: READ, resource: "Group:internal-consumers"}
  - {principal: "User:clients-app", operation: WRITE, resource: "Topic:clients-events"}
  - {principal: "User:clients-app", operation: READ, resource: "Topic:clients-events"}
  - {principal: "User:clients-app", operation: READ, resource: "Group:clients-consumers"}
  - {principal: "User:machines-app", operation: WRITE, resource: "Topic:machines-events"}
  - {principal: "User:machines-app", operation: READ, resource: "Topic:machines-events"}
  - {principal: "User:machines-app", operation: READ, resource: "Group:machines-consumers"}
clients:
  internal-producers: {count: 2, app: java-producer, topic: internal-events,
    listener: INTERNAL, protocol: SSL, user: internal-app}
  internal-consumers: {count: 2, app: java-consumer, topic: internal-events,
    listener: INTERNAL, protocol: SSL, user: internal-app}
  clients-producers: {count: 2, app: java-producer, topic: clients-events,
    listener: CLIENTS, protocol: SASL_SSL, mechanism: SCRAM-SHA-512, user: clients-app}
  clients-consumers: {count: 2, app: java-consumer, topic: clients-events,
    listener: CLIENTS, protocol: SASL_SSL, mechanism: SCRAM-SHA-512, user: clients-app}
  machines-producers: {count: 2, app: java-producer, topic: machines-events,
    listener: MACHINES, protocol: SSL, user: machines-app}
  machines-consumers: {count: 2, app: java-consumer, topic: machines-events,
    listener: MACHINES, protocol: SSL, user: machines-app}
steps:
  - name: "connect all"
    connect: [internal-producers, internal-consumers, clients-producers, clients-consumers, machines-producers, machines-consumers]
    until: {working: 100%}
  - restart: my-broker
    until: {working: 100%}
    timeout: 60s
