# A RaRegistry cluster of three nodes. docs/kubernetes.md explains this file.
# Before you apply it, set `image` and `cluster_token`.
apiVersion: v1
kind: Namespace
metadata:
  name: raregistry
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: raregistry
  namespace: raregistry
data:
  registryd.conf: |
    data_dir = /var/lib/raregistry
    # Formats an empty volume. A pod that has lost its volume rejoins by itself.
    rejoin = auto
    # Selects the entry of `cluster` that begins with the pod's name.
    node = auto
    cluster_token = kubernetes
    # Clients in other namespaces connect to these addresses too, so the names are complete.
    # If your existing installation has `.nodes` in these names, keep your line.
    cluster = 1=raregistry-0.raregistry.svc.cluster.local:7101/raregistry-0.raregistry.svc.cluster.local:7200,2=raregistry-1.raregistry.svc.cluster.local:7101/raregistry-1.raregistry.svc.cluster.local:7200,3=raregistry-2.raregistry.svc.cluster.local:7101/raregistry-2.raregistry.svc.cluster.local:7200
    peer_listen = 0.0.0.0:7101
    client_listen = 0.0.0.0:7200
    http_listen = 0.0.0.0:7280
    # Every pod that reaches a client port can change any name. Remove this line to use TLS.
    plaintext = http
    http_names = raregistry,raregistry.raregistry,raregistry.raregistry.svc,raregistry.raregistry.svc.cluster.local
    log_format = json
---
# Gives each pod an address that outlives it, so that no DNS cache delays a recreated pod.
# The last two Services are for a cluster that grows.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Service
    metadata: {name: raregistry-0, namespace: raregistry}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: raregistry-0}
      # No node is ready until the nodes have found each other and elected a leader.
      publishNotReadyAddresses: true
      ports: &ports
        - {name: peer, port: 7101, targetPort: peer}
        - {name: client, port: 7200, targetPort: client}
        - {name: http, port: 7280, targetPort: http}
  - apiVersion: v1
    kind: Service
    metadata: {name: raregistry-1, namespace: raregistry}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: raregistry-1}
      publishNotReadyAddresses: true
      ports: *ports
  - apiVersion: v1
    kind: Service
    metadata: {name: raregistry-2, namespace: raregistry}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: raregistry-2}
      publishNotReadyAddresses: true
      ports: *ports
  - apiVersion: v1
    kind: Service
    metadata: {name: raregistry-3, namespace: raregistry}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: raregistry-3}
      publishNotReadyAddresses: true
      ports: *ports
  - apiVersion: v1
    kind: Service
    metadata: {name: raregistry-4, namespace: raregistry}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: raregistry-4}
      publishNotReadyAddresses: true
      ports: *ports
---
# Gives each pod its full host name, which leads to the pod's current address.
apiVersion: v1
kind: Service
metadata:
  name: nodes
  namespace: raregistry
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: raregistry}
  ports:
    - {name: peer, port: 7101, targetPort: peer}
    - {name: client, port: 7200, targetPort: client}
    - {name: http, port: 7280, targetPort: http}
---
# The address for clients. It leads only to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: raregistry
  namespace: raregistry
spec:
  selector: {app.kubernetes.io/name: raregistry}
  ports:
    - {name: client, port: 7200, targetPort: client}
    - {name: http, port: 7280, targetPort: http}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: raregistry
  namespace: raregistry
spec:
  serviceName: nodes
  replicas: 3
  # The default policy would wait forever for the first pod to become ready alone.
  podManagementPolicy: Parallel
  # RollingUpdate would stop a healthy pod while another pod is down. Run update.py instead.
  updateStrategy: {type: OnDelete}
  # update.py waits this long after each pod. If `cluster` has names with `.nodes`, DNS caches keep
  # a pod's old address for 30 s. Otherwise, 5 is enough here and in initialDelaySeconds.
  minReadySeconds: 35
  selector:
    matchLabels: {app.kubernetes.io/name: raregistry}
  template:
    metadata:
      labels: {app.kubernetes.io/name: raregistry}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The nodes' names have four dots. By default, each lookup would try all search domains first.
      dnsConfig: {options: [{name: ndots, value: "4"}]}
      # On SIGTERM, a leader transfers its leadership before it exits.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7200
        runAsGroup: 7200
        fsGroup: 7200
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: raregistry}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: raregistry}
      containers:
        - name: registryd
          image: registry.example.org/raregistry:2.0.0
          # Unlike `args`, a variable also reaches commands under `kubectl exec`.
          env:
            - {name: RAREGISTRY_CONFIG, value: /etc/raregistry/registryd.conf}
          ports:
            - {name: peer, containerPort: 7101}
            - {name: client, containerPort: 7200}
            - {name: http, containerPort: 7280}
          # Neither of the probes that restart a node may depend on a leader.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            # Makes drains outlast DNS caches too. The disruption budget ignores minReadySeconds.
            initialDelaySeconds: 35
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # The node reads the memory limit from its cgroup. There is no CPU limit, because
          # throttling delays heartbeats.
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/raregistry}
            - {name: config, mountPath: /etc/raregistry, readOnly: true}
            - {name: shm, mountPath: /dev/shm}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: raregistry}
        # Holds the flight recorder, and outlives a killed container.
        - name: shm
          emptyDir: {medium: Memory, sizeLimit: 64Mi}
        # For `registryctl import -`. Memory would count toward the node's limit, and exceeding
        # a size limit would evict the pod.
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Enough for the largest state that fits the memory limit. Kubernetes refuses to change
          # this field of an existing StatefulSet, so keep your size when you update one.
          requests: {storage: 8Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raregistry
  namespace: raregistry
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: raregistry}
---
# Only the nodes may connect to the peer port. The other two ports are open to all clients.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raregistry
  namespace: raregistry
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: raregistry}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: raregistry}
      ports:
        - {port: peer}
    - ports:
        - {port: client}
        - {port: http}
