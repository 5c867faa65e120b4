# rex, a StatefulSet with one pod and a volume, creates the mesh. A headless service gives it a stable DNS name.
#   kubectl apply -f kubernetes.yaml
#   kubectl exec rex-0 -- greenroom invite --mesh studio --expires 24h |
#     kubectl create secret generic greenroom-invitation --from-file=line=/dev/stdin
apiVersion: v1
kind: Service
metadata:
  name: rex
spec:
  clusterIP: None
  # lets peers join while rex is still starting
  publishNotReadyAddresses: true
  selector:
    app: rex
  ports:
    - name: mesh
      port: 4001
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rex
spec:
  serviceName: rex
  replicas: 1
  selector:
    matchLabels:
      app: rex
  template:
    metadata:
      labels:
        app: rex
    spec:
      securityContext:
        runAsUser: 1000
        fsGroup: 1000
        # by default every mount gives the group access to all files, which greenroom refuses
        fsGroupChangePolicy: OnRootMismatch
      initContainers:
        # makes a private directory, and repairs one whose modes an earlier mount has widened
        - name: own
          image: greenroom-app
          command: [sh, -c, 'mkdir -p /var/lib/greenroom/run && chmod -R go= /var/lib/greenroom/run']
          volumeMounts:
            - name: kept
              mountPath: /var/lib/greenroom
      containers:
        - name: peer
          image: greenroom-app
          command: [greenroom, up, --mesh, studio, --name, rex, --announce, /dns4/rex-0.rex/tcp/4001]
          env:
            - name: XDG_RUNTIME_DIR
              value: /var/lib/greenroom/run
            - name: XDG_STATE_HOME
              value: /var/lib/greenroom/run/state
          ports:
            - containerPort: 4001
          # asks only this container, so an outage of other pods restarts nothing
          livenessProbe:
            exec:
              command: [greenroom, health, --mesh, studio]
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 15
          volumeMounts:
            - name: kept
              mountPath: /var/lib/greenroom
  volumeClaimTemplates:
    - metadata:
        name: kept
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 64Mi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: workers
spec:
  replicas: 3
  selector:
    matchLabels:
      app: workers
  template:
    metadata:
      labels:
        app: workers
    spec:
      # must be longer than the actors' grace period
      terminationGracePeriodSeconds: 10
      containers:
        - name: worker
          image: greenroom-app
          # your program: run(main, { mesh: 'studio', listen: ['/ip4/0.0.0.0/tcp/4001'], profile: 'lan' })
          command: [node, worker.js]
          env:
            - name: GREENROOM_JOIN
              valueFrom:
                secretKeyRef:
                  name: greenroom-invitation
                  key: line
          ports:
            - containerPort: 4001
          livenessProbe:
            exec:
              command: [greenroom, health, --mesh, studio]
            initialDelaySeconds: 30
            periodSeconds: 30
            timeoutSeconds: 15
