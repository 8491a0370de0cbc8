# Three copies of examples/rooms.cc, each with an embedded node. See docs/kubernetes.md.
# Set `image` to an image that contains your program.
apiVersion: v1
kind: Namespace
metadata:
  name: rooms
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# Gives each pod an address that outlives it, so that no DNS cache delays a recreated pod.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Service
    metadata: {name: rooms-0, namespace: rooms}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: rooms-0}
      # No node is ready until the nodes have found each other and elected a leader.
      publishNotReadyAddresses: true
      ports: &ports
        - {name: peer, port: 7101}
        - {name: client, port: 7200}
        - {name: http, port: 7280}
  - apiVersion: v1
    kind: Service
    metadata: {name: rooms-1, namespace: rooms}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: rooms-1}
      publishNotReadyAddresses: true
      ports: *ports
  - apiVersion: v1
    kind: Service
    metadata: {name: rooms-2, namespace: rooms}
    spec:
      selector: {statefulset.kubernetes.io/pod-name: rooms-2}
      publishNotReadyAddresses: true
      ports: *ports
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rooms
  namespace: rooms
spec:
  replicas: 3
  # The default policy would wait forever for the first pod to become ready alone.
  podManagementPolicy: Parallel
  # Change the template only while all pods are ready. Otherwise, the update stops a second node.
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: rooms}
  template:
    metadata:
      labels: {app.kubernetes.io/name: rooms}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The nodes' names have four dots. By default, each lookup would try all search domains first.
      dnsConfig: {options: [{name: ndots, value: "4"}]}
      # On SIGTERM, the program drains its actors, and then its node transfers any leadership.
      terminationGracePeriodSeconds: 60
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
                matchLabels: {app.kubernetes.io/name: rooms}
      containers:
        - name: rooms
          image: registry.example.org/rooms:1
          command: [rooms]
          env:
            # The Member selects the entry that begins with the pod's name.
            - name: RAREGISTRY_CLUSTER
              value: 1=rooms-0.rooms.svc.cluster.local:7101/rooms-0.rooms.svc.cluster.local:7200,2=rooms-1.rooms.svc.cluster.local:7101/rooms-1.rooms.svc.cluster.local:7200,3=rooms-2.rooms.svc.cluster.local:7101/rooms-2.rooms.svc.cluster.local:7200
            - {name: RAREGISTRY_CLUSTER_TOKEN, value: rooms}
            - {name: RAREGISTRY_DATA_DIR, value: /data}
            - {name: RAREGISTRY_REJOIN, value: auto}
            # A pod cannot listen at the address of its Service.
            - {name: RAREGISTRY_PEER_LISTEN, value: "0.0.0.0:7101"}
            - {name: RAREGISTRY_CLIENT_LISTEN, value: "0.0.0.0:7200"}
            - {name: RAREGISTRY_HTTP_LISTEN, value: "0.0.0.0:7280"}
            # Without TLS, every pod that reaches these ports can change any name or record.
            - {name: RAREGISTRY_NODE_PLAINTEXT, value: http}
          readinessProbe:
            httpGet: {path: /readyz, port: 7280}
            # Gives every machine time to route the Service to the new pod.
            initialDelaySeconds: 5
            periodSeconds: 2
            timeoutSeconds: 2
          # The node may use a quarter of the memory limit.
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rooms
  namespace: rooms
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: rooms}
