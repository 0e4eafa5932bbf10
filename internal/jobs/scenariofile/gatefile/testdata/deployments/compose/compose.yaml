version: "3.9"
name: shop
x-kafka: &kafka
  image: apache/kafka:4.3.0
  user: "1000:1000"
  stop_grace_period: 60s
  ulimits: {nofile: {soft: 65536, hard: 65536}}
x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9@controller:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: IN:PLAINTEXT,OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_LOG4J_ROOT_LOGLEVEL: WARN
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
services:
  k1:
    <<: *kafka
    hostname: k1
    container_name: k1
    command: [sh, -c, "/etc/kafka/docker/run"]
    restart: always
    depends_on: {controller: {condition: service_healthy}}
    healthcheck: {test: [CMD, nc, -z, localhost, "9092"], interval: 5s}
    logging: {driver: local}
    labels: {team: platform}
    ports: ["19094:9094", {target: 9101, published: "19101", host_ip: 127.0.0.1, mode: host}]
    volumes:
      - k1-data:/var/lib/kafka/data
      - ./certs:/etc/kafka/secrets:ro,z
      - {type: tmpfs, target: /tmp, tmpfs: {size: 1000000}}
    networks: {back: {aliases: [kafka], ipv4_address: 172.20.0.11}}
    configs: [{source: jaas, target: /etc/kafka/jaas.conf}]
    secrets: [store]
    sysctls: {net.core.somaxconn: 4096}
    extra_hosts: ["ldap:10.0.0.5"]
    deploy: {replicas: 1, resources: {limits: {memory: 2g, cpus: "2"}}}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: IN://:9092,OUT://:9094
      KAFKA_ADVERTISED_LISTENERS: IN://k1:9092,OUT://k1.example.com:19094
      KAFKA_INTER_BROKER_LISTENER_NAME: IN
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_SSL_KEY_PASSWORD: MARKER
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 2
      KAFKA_LOG_CLEANER_THREADS: 2
      KAFKA_HEAP_OPTS: -Xmx1g
      KAFKA_OPTS: -Djavax.net.ssl.trustStorePassword=MARKER -XX:+UseG1GC
      KAFKA_EXAMPLE_MODE: strict
      TZ: UTC
  k2:
    <<: *kafka
    hostname: k2
    container_name: k2
    restart: always
    ports: ["29094:9094"]
    volumes: ["k2-data:/var/lib/kafka/data"]
    networks: [back]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: IN://:9092,OUT://:9094
      KAFKA_ADVERTISED_LISTENERS: IN://k2:9092,OUT://k2.example.com:29094
      KAFKA_INTER_BROKER_LISTENER_NAME: IN
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_SSL_KEY_PASSWORD: MARKER
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 2
      KAFKA_LOG_CLEANER_THREADS: 2
      KAFKA_EXAMPLE_MODE: strict
  controller:
    <<: *kafka
    volumes: ["metadata:/var/lib/kafka/data"]
    networks: [back]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 9
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
  other-app:
    image: shop:1
    volumes: ["other-data:/data"]
    networks: [back, other-front]
    environment: {BOOTSTRAP: "k1:9092"}
volumes:
  k1-data: {driver: local, driver_opts: {type: none, o: bind, device: /srv/k1}, labels: {backup: daily}}
  k2-data: {external: true, name: shop-k2}
  metadata: {}
  other-data: {driver: local}
networks:
  back: {driver: bridge, ipam: {config: [{subnet: 172.20.0.0/16}]}}
  other-front: {internal: true}
configs:
  jaas: {content: 'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="MARKER"; };'}
secrets:
  store: {file: ./store.p12}
