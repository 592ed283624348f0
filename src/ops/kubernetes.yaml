# Three nodes or more with stable names and disks of their own, one of them away at a time at most. Once:
#
#   docker build -t coterie:0.10.0 -f Dockerfile ../..     # then push it, or load it into each machine
#   coterie secret > secret
#   coterie token add --file tokens.json --name me --role admin --role write
#   kubectl create secret generic coterie --from-file=secret --from-file=tokens.json
#   kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: Service
metadata:
  name: coterie
  labels: { app: coterie }
spec:
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: coterie }
  ports:
    - { name: coterie, port: 7400 }
    - { name: admin, port: 7500 }
    - { name: redis, port: 6379 }
---
# For clients: only nodes that serve.
apiVersion: v1
kind: Service
metadata:
  name: coterie-clients
  labels: { app: coterie }
spec:
  selector: { app: coterie }
  ports:
    - { name: coterie, port: 7400 }
    # redis://:TOKEN@coterie-clients:6379. A node that is cut off stays ready, and so stays in this
    # Service; src/docs/redis.md shows a load balancer that drops it.
    - { name: redis, port: 6379 }
---
# A pod is ready before it has its data and its votes on strong keys back. After you have replaced a
# volume, stop no other pod until `coterie status --wait` ends.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coterie
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: coterie }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coterie
spec:
  serviceName: coterie
  # Change replicas only in this file: the next apply would undo a kubectl scale, and stop a member.
  # To grow: set it to 4, apply, then coterie node join coterie-3.
  # Until it is let in, the new pod runs but is not ready.
  # To shrink: coterie node leave coterie-3, and lower it once coterie status, asked at coterie-3
  # itself, says that it has left.
  # An id never comes back: to grow after that, add a second StatefulSet of another name.
  replicas: 3
  # A pod is ready before the cluster can spare the next one, so an apply restarts none. After a
  # change of the image or the settings, run this for each pod in turn:
  #   coterie status --wait 10m && kubectl delete pod coterie-0
  # The null clears the default that a StatefulSet has if it was first applied without this line.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  # All at once at first: a founder is ready only after it has met another.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: coterie }
  template:
    metadata:
      # No prometheus.io annotations: jobs that go by them bring no token, and /metrics answers them 403.
      # alerts.yaml has the scrape job.
      labels: { app: coterie }
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: coterie }
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app: coterie }
      containers:
        - name: coterie
          # From a registry of your own: registry.example.com/coterie:0.10.0
          image: coterie:0.10.0
          imagePullPolicy: IfNotPresent
          env:
            - name: COTERIE_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: COTERIE_ADVERTISE, value: 'ws://$(COTERIE_ID).coterie:7400' }
            - { name: COTERIE_LISTEN, value: '0.0.0.0:7400' }
            - { name: COTERIE_ADMIN, value: '0.0.0.0:7500' }
            - { name: COTERIE_REDIS, value: '0.0.0.0:6379' }
            # Zones place data, so founders agree on them here: coterie-0@zone-a,coterie-1@zone-b,…
            # where the zone of each volume is known. A node that joins later is given its own by whoever
            # lets it in: coterie node join coterie-3 --zone zone-a
            # Take it out once you have run `coterie strong add`.
            - { name: COTERIE_BOOTSTRAP, value: 'coterie-0,coterie-1,coterie-2' }
            - name: COTERIE_SEED
              value: ws://coterie-0.coterie:7400,ws://coterie-1.coterie:7400,ws://coterie-2.coterie:7400
            - { name: COTERIE_SECRET_FILE, value: /etc/coterie/secret }
            - { name: COTERIE_TOKENS_FILE, value: /etc/coterie/tokens.json }
            - { name: COTERIE_DRAIN_TIMEOUT_MS, value: 30s }
          ports:
            - { name: coterie, containerPort: 7400 }
            - { name: admin, containerPort: 7500 }
            - { name: redis, containerPort: 6379 }
          startupProbe:
            httpGet: { path: /startupz, port: admin }
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            # The node sizes its caches and buffers by the limit, and may use all of it.
            requests: { cpu: 1, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: keys, mountPath: /etc/coterie, readOnly: true }
      volumes:
        - name: keys
          secret: { secretName: coterie, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
