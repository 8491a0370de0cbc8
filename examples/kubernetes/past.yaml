# An idle pod that reads the volume of a running node, for "Undo a mistake" in docs/recovery.md.
# Its memory does not count toward the node's limit. Set `image`, and add any TLS or account secret.
apiVersion: v1
kind: Pod
metadata:
  name: past
  namespace: raregistry
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 7200
    runAsGroup: 7200
    fsGroup: 7200
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  # Only pods on the same machine can share a ReadWriteOnce volume.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {statefulset.kubernetes.io/pod-name: raregistry-0}
  containers:
    - name: past
      image: registry.example.org/raregistry:2.0.0
      command: [sleep, infinity]
      env:
        - {name: RAREGISTRY_ENDPOINTS, value: "raregistry.raregistry.svc.cluster.local:7200"}
      # The reader holds a whole state, so give it as much memory as a node.
      resources:
        requests: {memory: 1Gi}
        limits: {memory: 1Gi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/raregistry, readOnly: true}
        - {name: plans, mountPath: /plans}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-raregistry-0}
    - name: plans
      emptyDir: {sizeLimit: 2Gi}
