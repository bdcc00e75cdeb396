{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "aethel.name" . }}
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The alerts in compose/observability expect job="aethel".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "aethel.selector" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if eq .Values.api.metrics "token" }}
      # A token with the role `read`. api.token would allow Prometheus everything.
      authorization:
        credentials:
          name: {{ include "aethel.secretName" . | quote }}
          key: metrics.token
      {{- end }}
      {{- with .Values.api.tlsSecretName }}
      scheme: https
      tlsConfig:
        serverName: {{ include "aethel.name" $ }}.{{ $.Release.Namespace }}.svc
        ca:
          secret:
            name: {{ quote . }}
            key: ca.crt
      {{- end }}
{{- end }}
