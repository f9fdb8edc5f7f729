# Three pods without volumes, each with a server and a Sentinel. The roles are arguments.
apiVersion: v1
kind: Service
metadata: {name: store}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: store}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  serviceName: store
  replicas: 3
  selector:
    matchLabels: {app: store}
  template:
    metadata:
      labels: {app: store}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1
          command: [sh, -c]
          args:
            - |
              if [ "$HOSTNAME" = store-0 ]; then
                exec valkey-server
              fi
              exec valkey-server --replicaof store-0.store 6379
        - name: sentinel
          image: valkey/valkey:9.1
          command: [sh, -c]
          args:
            - |
              echo "sentinel resolve-hostnames yes" > /tmp/sentinel.conf
              echo "sentinel monitor mymaster store-0.store 6379 2" >> /tmp/sentinel.conf
              echo "sentinel down-after-milliseconds mymaster 5000" >> /tmp/sentinel.conf
              exec valkey-sentinel /tmp/sentinel.conf
