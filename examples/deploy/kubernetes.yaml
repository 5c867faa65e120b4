# Three hosts with one secret, and a service for their application. See docs/operations/hosts.md.
#   openssl rand -hex 32 | kubectl create secret generic studio --from-file=secret=/dev/stdin
#   kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: Service
metadata:
  name: hosts
spec:
  clusterIP: None
  # The name must list every pod that runs, ready or not. Otherwise new pods could elect a second arbiter.
  publishNotReadyAddresses: true
  selector:
    app: host
  ports:
    - name: mesh
      port: 4001
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  # Every ready host gets requests, so deploy with --keep all.
  selector:
    app: host
  ports:
    - name: http
      port: 80
      targetPort: 3000
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: host
spec:
  serviceName: hosts
  replicas: 3
  # The pods of a first start need not wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: host
  template:
    metadata:
      labels:
        app: host
    spec:
      # At least twice the longest --drain, plus 15 s, plus the time of preStop. A drain is 30 s by default.
      terminationGracePeriodSeconds: 90
      # Claims need two of the three hosts, so each takes its own node if there are enough.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: host
      # The pod's first process then reaps processes that a deployment leaves behind.
      shareProcessNamespace: true
      securityContext:
        runAsUser: 1000
        fsGroup: 1000
        # By default every mount gives the group access to all files, which greenroom refuses.
        fsGroupChangePolicy: OnRootMismatch
      initContainers:
        # Makes a private directory, and repairs one whose modes an earlier mount has widened.
        - name: own
          image: greenroom-host
          command: [sh, -c, 'mkdir -p /var/lib/greenroom/run && chmod -R go= /var/lib/greenroom/run']
          volumeMounts:
            - name: kept
              mountPath: /var/lib/greenroom
      containers:
        - name: host
          image: greenroom-host
          args: [greenroom, up, --allow-code, --tag, web, --metrics, '[::]:9464']
          env:
            - name: XDG_RUNTIME_DIR
              value: /var/lib/greenroom/run
            - name: XDG_STATE_HOME
              value: /var/lib/greenroom/run/state
            - name: GREENROOM_SECRET_FILE
              value: /run/secrets/studio/secret
            - name: GREENROOM_JOIN
              value: hosts:4001
          # Variables for every deployment, such as GREENROOM_STORE.
          envFrom:
            - secretRef:
                name: studio-env
                optional: true
          ports:
            - containerPort: 4001
            - containerPort: 3000
            - containerPort: 9464
          # Allows two minutes for a start on a busy node.
          startupProbe:
            httpGet: { path: /healthz, port: 9464 }
            periodSeconds: 2
            failureThreshold: 60
          # Passes once the root has joined and serves its deployments, and fails while it drains.
          readinessProbe:
            httpGet: { path: /readyz, port: 9464 }
            periodSeconds: 2
            timeoutSeconds: 5
          # Asks only this process, so an outage of other pods restarts nothing.
          livenessProbe:
            httpGet: { path: /healthz, port: 9464 }
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # SIGTERM closes the port at once. The service must have dropped this pod by then.
            preStop:
              exec:
                command: [sleep, '5']
          volumeMounts:
            - name: kept
              mountPath: /var/lib/greenroom
            - name: secret
              mountPath: /run/secrets/studio
              readOnly: true
      volumes:
        - name: secret
          secret:
            secretName: studio
  volumeClaimTemplates:
    - metadata:
        name: kept
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            # The code cache takes up to 2 GiB. The rest is for working copies, persisted files and the history log.
            storage: 8Gi
