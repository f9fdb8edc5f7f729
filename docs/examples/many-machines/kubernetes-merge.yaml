# Merges the shards of kubernetes.yaml, once that job is complete.
#
#     kubectl apply -f kubernetes-merge.yaml
#     kubectl wait --for=condition=complete job/rebound-merge
#     kubectl logs job/rebound-merge
apiVersion: batch/v1
kind: Job
metadata:
  name: rebound-merge
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: rebound
          image: rebound:0.1.0
          # The image has no shell to expand a pattern, so this names the folder.
          args: [merge, /results, --html=/results/report.html, --exit-zero-on-findings]
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: rebound-results
