---
# Source: shop/templates/secret.yaml
apiVersion: v1
kind: Secret
metadata: {name: login}
data: {password: Y2FuYXJ5LW9uZQ==}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: files}
data:
  valkey.conf: |
    repl-timeout 20
    requirepass canary-one
  sentinel.conf: |
    sentinel resolve-hostnames yes
    sentinel monitor shop db-0.db 6379 QUORUM
    sentinel down-after-milliseconds shop 2000
  start.sh: |
    #!/bin/bash
    add() {
      FLAGS+=("$@")
    }
    add --masterauth "$(< /login/password)"
    if [[ "${HOSTNAME##*-}" != 0 ]]; then
      add --replicaof db-0.db 6379
    fi
    case "$HOSTNAME" in
      db-3|db-4) add --replica-priority 0 ;;
      *) ;;
    esac
    exec valkey-server /files/valkey.conf "${FLAGS[@]}"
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
  replicas: 4
  serviceName: db
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 45
      initContainers:
        - name: prepare
          image: busybox
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: login, key: password}}
          command:
            - sh
            - -ec
            - |
              [ -f /out/live.conf ] && exit
              sed 's/QUORUM/3/' /files/sentinel.conf > /out/live.conf
              cat >> /out/live.conf <<END
              sentinel auth-pass shop $PASSWORD
              END
          volumeMounts:
            - {name: files, mountPath: /files}
            - {name: data, mountPath: /out}
      containers:
        - name: valkey
          image: valkey/valkey:8.1.1-alpine
          command: [bash, /files/start.sh]
          volumeMounts:
            - {name: files, mountPath: /files}
            - {name: login, mountPath: /login}
            - {name: data, mountPath: /data}
        - name: sentinel
          image: valkey/valkey:8.1.1-alpine
          args: [/data/live.conf, --sentinel]
          volumeMounts:
            - {name: data, mountPath: /data}
        - name: metrics
          image: example/redis_exporter:1
      volumes:
        - {name: files, configMap: {name: files}}
        - {name: login, secret: {secretName: login}}
        - {name: data, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
