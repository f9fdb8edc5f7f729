# A primary and a replica, whose init container writes the configuration.
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: example-secret}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsUser: 999}
      initContainers:
        - name: configure
          image: valkey/valkey:9.1
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}]
          command:
            - sh
            - -c
            - |
              echo "requirepass $PASSWORD" >> /etc/db/valkey.conf
              echo "masterauth $PASSWORD" >> /etc/db/valkey.conf
              [ "$HOSTNAME" = db-0 ] || echo "replicaof db-0.db 6379" >> /etc/db/valkey.conf
          volumeMounts: [{name: config, mountPath: /etc/db}]
      containers:
        - name: valkey
          image: valkey/valkey:9.1
          args: [/etc/db/valkey.conf]
          lifecycle: {preStop: {exec: {command: [/opt/db/drain.sh]}}}
          volumeMounts: [{name: config, mountPath: /etc/db}, {name: data, mountPath: /data}]
      volumes: [{name: config, emptyDir: {}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
