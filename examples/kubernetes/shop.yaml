# Three pods of a service with an embedded peer. See docs/guides/kubernetes.md.
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
spec:
  # The name resolves to every pod, also before it is ready, so the peers find each other.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: shop }
  ports:
    - { name: tcp-mesh, port: 4001 }
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: 3000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  # The singleton needs two of the three pods.
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  # At most the singleton's option `replicas`, and more than half of it.
  replicas: 3
  # A new pod counts for the singleton after 12 s.
  minReadySeconds: 15
  strategy:
    # With a fourth pod, both sides of a partition could have a majority.
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # The time of preStop, of the last requests and of drainMs, plus 15 s.
      terminationGracePeriodSeconds: 45
      # Two pods on a lost node would be a majority, and so would their replacements.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
      containers:
        - name: shop
          image: shop
          imagePullPolicy: IfNotPresent
          env:
            - { name: GREENROOM_MESH, value: shop }
            - { name: GREENROOM_JOIN, value: 'shop-peers:4001' }
            - { name: GREENROOM_SECRET_FILE, value: /run/secrets/mesh/secret }
          resources:
            # A CPU limit could throttle a peer until the others declare it dead.
            requests: { cpu: 250m, memory: 160Mi }
            limits: { memory: 512Mi }
          securityContext:
            readOnlyRootFilesystem: true
          # Allows two minutes for a start on a busy node.
          startupProbe:
            httpGet: { path: /healthz, port: 9464 }
            periodSeconds: 2
            failureThreshold: 60
          readinessProbe:
            httpGet: { path: /readyz, port: 9464 }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: 9464 }
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # SIGTERM closes the HTTP port. The service must have dropped this pod by then.
            preStop:
              exec:
                command: [sleep, '5']
          volumeMounts:
            # No subPath, which would hide a new secret from running pods.
            - { name: secret, mountPath: /run/secrets/mesh, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secret
          secret: { secretName: shop-mesh }
        - name: tmp
          emptyDir: {}
