# Takes a backup every night, checks it, and keeps the newest seven. See docs/kubernetes.md.
# Set `image`, and add any TLS or account secret.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
  namespace: raregistry
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 8Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
  namespace: raregistry
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that never ends would block all later ones.
      activeDeadlineSeconds: 3600
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 7200
            runAsGroup: 7200
            fsGroup: 7200
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: registry.example.org/raregistry:2.0.0
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  find . -maxdepth 1 -name '*.unchecked*' -mmin +60 -delete
                  name=$(date -u +%Y%m%dT%H%M%SZ)
                  registryctl backup "$name.unchecked"
                  # The check opens no port, but validates the image's settings.
                  registryd restore "$name.unchecked" --check --plaintext=http
                  mv "$name.unchecked" "$name.backup"
                  ls -r *.backup | tail -n +8 | xargs -r rm
                  sync .
              env:
                - name: RAREGISTRY_ENDPOINTS
                  value: raregistry.raregistry.svc.cluster.local:7200
              # The check holds a whole state, so give it as much memory as a node.
              resources:
                requests: {memory: 1Gi}
                limits: {memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: backups}
