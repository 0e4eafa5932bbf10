# The workers open the benchmark's connections. Each pod has one address, and so about 28,000 ports for each broker.
# They read the credentials for the cluster under test from the Secret "target", as the Job does.
apiVersion: v1
kind: ConfigMap
metadata: {name: fleet-client}
data:
  client.properties: |
    config.providers=dir
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    security.protocol=SASL_SSL
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/fleet/tls.crt
    sasl.mechanism=PLAIN
    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
      username="fleet" password="${dir:/etc/fleet:password}";
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: fleet-worker}
spec:
  replicas: 2 # keep this equal to --min-workers of the Job
  selector:
    matchLabels: {app: fleet-worker}
  template:
    metadata:
      labels: {app: fleet-worker}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: fleet-worker}
      containers:
        - name: worker
          image: localhost/brokerlab:latest
          imagePullPolicy: IfNotPresent
          args: [fleet, worker, "--bootstrap-server=fleet-broker:9093", --command-config=/etc/fleet/client.properties,
            --topic=fleet, --wait=10m, --brokers-config=/etc/target/client.properties]
          resources: # without a CPU limit, whose pauses would count as the broker's latency
            requests: {cpu: 500m, memory: 512Mi}
          volumeMounts:
            - {name: fleet, mountPath: /etc/fleet, readOnly: true}
            - {name: target, mountPath: /etc/target, readOnly: true}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        - name: target
          secret: {secretName: target}
        - name: fleet
          projected:
            sources:
              - configMap: {name: fleet-client}
              - secret:
                  name: fleet
                  items: [{key: password, path: password}, {key: tls.crt, path: tls.crt}]
