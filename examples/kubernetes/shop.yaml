# Three pods of a service with an embedded peer. See docs/guides/kubernetes.md.
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
spec:
  clusterIP: None
  # The name must list every pod that runs, ready or not. Otherwise new pods could elect a second arbiter.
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
  # Nodes are drained one at a time, so two pods keep serving.
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  # At least three, so that the others can replace a lost arbiter.
  replicas: 3
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # The time of preStop, of the last requests and of drainMs, plus 15 s.
      terminationGracePeriodSeconds: 85
      # One pod on each node, so that a lost node is a minority of the electors.
      # This needs a node for each replica. On a cluster with one or two nodes, delete it.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: shop }
              # A rollout may start a new pod beside an old one, so it needs no spare node.
              matchLabelKeys: [pod-template-hash]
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
            # An old pod stays until the new ones are in DNS, which may cache an answer for 30 s.
            # By then the service has dropped it too, so SIGTERM can close the HTTP port.
            preStop:
              exec:
                command: [sleep, '45']
          volumeMounts:
            # No subPath, which would hide a new secret from running pods.
            - { name: secret, mountPath: /run/secrets/mesh, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secret
          secret: { secretName: shop-mesh }
        - name: tmp
          emptyDir: {}
