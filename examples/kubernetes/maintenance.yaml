# An idle pod with the volume of a stopped node, for the recovery steps in docs/kubernetes.md.
# Set `image`, and copy any volumes that you have added to raregistry.yaml, such as a TLS secret.
apiVersion: v1
kind: Pod
metadata:
  name: maintenance
  namespace: raregistry
spec:
  # `node = auto` takes the node's number from the host name.
  hostname: raregistry-0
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
  containers:
    - name: maintenance
      image: registry.example.org/raregistry:2.0.0
      command: [sleep, infinity]
      env:
        - {name: RAREGISTRY_CONFIG, value: /etc/raregistry/registryd.conf}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/raregistry}
        - {name: config, mountPath: /etc/raregistry, readOnly: true}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-raregistry-0}
    - name: config
      configMap: {name: raregistry}
