# The benchmark. It loads the cluster of the Secret "target" as soon as the workers have joined, and asks nobody.
# That Secret has the keys bootstrap-server and client.properties, and the stores that those properties name in /etc/target.
apiVersion: batch/v1
kind: Job
metadata: {name: bench-connections}
spec:
  backoffLimit: 0 # a retry would load a cluster that may just have failed
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: bench
          image: localhost/brokerlab:latest
          imagePullPolicy: IfNotPresent
          args:
            - bench
            - connections
            - --bootstrap-server=$(TARGET)
            - --command-config=/etc/target/client.properties
            - --steps=100,1000
            - --rate=200
            - --yes
            - --workers=fleet@fleet-broker:9093
            - --workers-config=/etc/fleet/client.properties
            - --min-workers=2
            - --wait=10m
            - --assert=connected>0 # fails the Job if the run has no result
            - --junit= # the Job cannot write files
          env:
            - name: TARGET
              valueFrom:
                secretKeyRef: {name: target, key: bootstrap-server}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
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
