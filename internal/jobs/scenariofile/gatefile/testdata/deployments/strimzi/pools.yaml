apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: brokers
  labels: {strimzi.io/cluster: shop, team: platform}
  annotations: {strimzi.io/next-node-ids: "[0-9]"}
spec:
  replicas: 3
  roles: [broker]
  storage:
    type: jbod
    volumes: [{id: 0, type: persistent-claim, size: 100Gi, deleteClaim: false, class: ssd}]
  resources: {requests: {cpu: 1}, limits: {memory: 4Gi}}
  jvmOptions:
    -Xmx: 2g
    -XX: {UseG1GC: "true"}
    gcLoggingEnabled: true
    javaSystemProperties: [{name: example.mode, value: strict}]
  template:
    pod: {tolerations: [{key: dedicated, operator: Exists}]}
    kafkaContainer:
      env:
        - {name: TZ, value: UTC}
        - {name: LDAP_PASSWORD, value: MARKER}
        - {name: API_TOKEN, valueFrom: {secretKeyRef: {name: api, key: current}}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata: {name: controllers, labels: {strimzi.io/cluster: shop}}
spec: {replicas: 3, roles: [controller], storage: {type: persistent-claim, size: 10Gi}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata: {name: other-pool, labels: {strimzi.io/cluster: other}}
spec: {replicas: 1, roles: [broker], storage: {type: ephemeral}}
