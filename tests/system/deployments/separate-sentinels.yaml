# A pair of servers with an explicit strategy, and Sentinels in a Deployment, in their own namespace.
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: db}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  serviceName: db
  replicas: 2
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1
          command: [sh, -c]
          args:
            - |
              if [ ! -f /data/valkey.conf ]; then
                echo 'appendonly yes' > /data/valkey.conf
                if [ "$HOSTNAME" != db-0 ]; then echo 'replicaof db-0.db 6379' >> /data/valkey.conf; fi
              fi
              exec valkey-server /data/valkey.conf
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: watch, namespace: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: watch}}
  template:
    metadata: {labels: {app: watch}}
    spec:
      containers:
        - name: sentinel
          image: valkey/valkey:9.1
          command: [sh, -c]
          args:
            - |
              echo "sentinel resolve-hostnames yes" > /tmp/sentinel.conf
              echo "sentinel monitor mymaster db-0.db 6379 2" >> /tmp/sentinel.conf
              echo "sentinel down-after-milliseconds mymaster 5000" >> /tmp/sentinel.conf
              exec valkey-sentinel /tmp/sentinel.conf
