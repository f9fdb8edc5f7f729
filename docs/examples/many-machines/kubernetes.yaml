# A sweep as an Indexed Job: each index runs one shard, and keeps its result on a shared volume.
#
#     kubectl apply -f kubernetes.yaml
#     kubectl wait --for=condition=complete --timeout=2h job/rebound
#
# Then apply kubernetes-merge.yaml. Both need a ReadWriteMany claim with the name rebound-results.
apiVersion: batch/v1
kind: Job
metadata:
  name: rebound
spec:
  completionMode: Indexed
  completions: 100
  parallelism: 20
  # For each shard: what is killed goes on from its file.
  backoffLimitPerIndex: 3
  podFailurePolicy:
    rules:
      # Bad input (2), a run with two results (5) and an internal error (70) come again each time.
      - action: FailJob
        onExitCodes:
          containerName: rebound
          operator: In
          values: [2, 5, 70]
      # A node that is drained is nobody's fault.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: rebound
          # Of the Containerfile beside this file.
          image: rebound:0.1.0
          args:
            - sweep
            - scenarios/handover-slow.json
            - --seeds=0..1000000
            - --shard=auto/100
            - --resume=/results/$(JOB_COMPLETION_INDEX).json
            - --jobs=1
            - --exit-zero-on-findings
            - --quiet
          resources:
            requests: {cpu: "1", memory: 256Mi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: rebound-results
