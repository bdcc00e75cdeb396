{{- $name := include "aethel.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-members
  # A node is ready when it reaches a member, so a first pod that starts alone would never be. Updates still replace
  # one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "aethel.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "aethel.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # After the hook, a node stops within 5 s.
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 10 }}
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
        {{- $spread := .Values.spread }}
        {{- range $key, $rule := dict "kubernetes.io/hostname" $spread.machines "topology.kubernetes.io/zone" $spread.zones }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels:
              {{- include "aethel.selector" $ | nindent 14 }}
        {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      containers:
        - name: node
          image: {{ include "aethel.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
              value: {{ $name }}-members.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}.
            - name: AETHEL_HTTP_NAMES
              {{- $own := printf "%s.$(POD_NAMESPACE)" $name }}
              value: {{ concat (list $own (printf "%s.svc.%s" $own .Values.clusterDomain)) .Values.api.names | join "," | quote }}
            # Not the root of the volume, which belongs to root and may hold lost+found.
            - name: AETHEL_STATE_DIR
              value: /var/lib/aethel/state
            - name: AETHEL_CLUSTER_KEY_FILE
              value: /run/aethel/cluster.key
            - name: AETHEL_API_TOKEN_FILE
              value: /run/aethel/api.token
            - name: AETHEL_API_READS
              value: {{ .Values.api.reads }}
            - name: AETHEL_API_METRICS
              value: {{ .Values.api.metrics }}
            {{- if .Values.api.tokensFile }}
            - name: AETHEL_API_TOKENS_FILE
              value: /run/aethel/api.tokens
            {{- end }}
            {{- if .Values.api.tlsSecretName }}
            - name: AETHEL_TLS_CERT_FILE
              value: /run/aethel-tls/tls.crt
            - name: AETHEL_TLS_KEY_FILE
              value: /run/aethel-tls/tls.key
            {{- end }}
            {{- if not (hasKey .Values.settings "AETHEL_ZONE") }}
            # Empty, and so not set, where Kubernetes does not copy this label from the machine to the pod.
            - name: AETHEL_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- range $setting, $value := .Values.settings }}
            - name: {{ $setting }}
              {{- /* Helm reads numbers as floats, and would write 604800000 as 6.048e+08. */}}
              value: {{ ternary (int64 $value) $value (kindIs "float64" $value) | quote }}
            {{- end }}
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
                seconds: {{ .Values.drainSeconds }}
          # The reason for a refused start then shows in `kubectl describe pod`.
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: state
              mountPath: /var/lib/aethel
            # The whole directory, so that the node sees a changed key or token.
            - name: secrets
              mountPath: /run/aethel
              readOnly: true
            {{- if .Values.api.tlsSecretName }}
            - name: tls
              mountPath: /run/aethel-tls
              readOnly: true
            {{- end }}
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: secrets
          secret:
            secretName: {{ include "aethel.secretName" . | quote }}
            defaultMode: 288 # 0440
        {{- with .Values.api.tlsSecretName }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288 # 0440
        {{- end }}
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
