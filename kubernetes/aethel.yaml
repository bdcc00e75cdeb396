# Rendered from chart/ by `UPDATE=1 npm run test:system -- test/kubernetes/chart -t manifests`.
---
# Source: aethel/templates/network-policy.yaml
# Members reach each other on both ports, clients reach the API, and the nodes reach DNS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: aethel
  labels:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
    app.kubernetes.io/version: "4.0.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: aethel
      app.kubernetes.io/instance: "aethel"
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: aethel
              app.kubernetes.io/instance: "aethel"
      ports:
        - port: 8000
        - port: 9000
    - from:
        - podSelector: {}
      ports:
        - port: 8000
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: aethel
              app.kubernetes.io/instance: "aethel"
      ports:
        - port: 8000
        - port: 9000
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
---
# Source: aethel/templates/disruption-budget.yaml
# A drain takes one pod at a time, so w=majority keeps working.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: aethel
  labels:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
    app.kubernetes.io/version: "4.0.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: aethel
      app.kubernetes.io/instance: "aethel"
---
# Source: aethel/templates/services.yaml
# For clients: leads to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: aethel
  labels:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
    app.kubernetes.io/version: "4.0.0"
spec:
  selector:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
  ports:
    - name: http
      port: 8000
      targetPort: http
---
# Source: aethel/templates/services.yaml
# For members: its name resolves to all pods. That includes those that are not ready, because a pod becomes ready only
# after it has found another.
apiVersion: v1
kind: Service
metadata:
  name: aethel-members
  labels:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
    app.kubernetes.io/version: "4.0.0"
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
  ports:
    - name: http
      port: 8000
      targetPort: http
    - name: p2p
      port: 9000
      targetPort: p2p
---
# Source: aethel/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: aethel
  labels:
    app.kubernetes.io/name: aethel
    app.kubernetes.io/instance: "aethel"
    app.kubernetes.io/version: "4.0.0"
spec:
  replicas: 3
  serviceName: aethel-members
  # A node is ready when it reaches a member, so a first pod that starts alone would never be. Updates still replace
  # one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: aethel
      app.kubernetes.io/instance: "aethel"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: aethel
        app.kubernetes.io/instance: "aethel"
        app.kubernetes.io/version: "4.0.0"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # After the hook, a node stops within 5 s.
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise the kubelet opens identity.key to the group at every start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: aethel
              app.kubernetes.io/instance: "aethel"
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: aethel
              app.kubernetes.io/instance: "aethel"
      containers:
        - name: node
          image: "aethel/node:4.0.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          ports:
            - name: http
              containerPort: 8000
            - name: p2p
              containerPort: 9000
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: AETHEL_DISCOVERY_DNS
              value: aethel-members.$(POD_NAMESPACE).svc.cluster.local.
            - name: AETHEL_HTTP_NAMES
              value: "aethel.$(POD_NAMESPACE),aethel.$(POD_NAMESPACE).svc.cluster.local"
            # Not the root of the volume, which belongs to root and may hold lost+found.
            - name: AETHEL_STATE_DIR
              value: /var/lib/aethel/state
            - name: AETHEL_CLUSTER_KEY_FILE
              value: /run/aethel/cluster.key
            - name: AETHEL_API_TOKEN_FILE
              value: /run/aethel/api.token
            - name: AETHEL_API_READS
              value: token
            - name: AETHEL_API_METRICS
              value: open
            # Empty, and so not set, where Kubernetes does not copy this label from the machine to the pod.
            - name: AETHEL_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          # /health says that the process answers. A restart cures none of the reasons for which /ready fails, such as
          # a full disk or a cut network, so those only take the pod out of the Service.
          startupProbe:
            httpGet:
              path: /health
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /health
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          # The reason for a refused start then shows in `kubectl describe pod`.
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 512Mi
          volumeMounts:
            - name: state
              mountPath: /var/lib/aethel
            # The whole directory, so that the node sees a changed key or token.
            - name: secrets
              mountPath: /run/aethel
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: secrets
          secret:
            secretName: "aethel"
            defaultMode: 288 # 0440
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
