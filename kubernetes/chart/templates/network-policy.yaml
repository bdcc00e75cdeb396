{{- if .Values.networkPolicy.enabled -}}
# Members reach each other on both ports, clients reach the API, and the nodes reach DNS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "aethel.name" . }}
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "aethel.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "aethel.selector" . | nindent 14 }}
      ports:
        - port: 8000
        - port: 9000
    {{- /* An empty `from` would admit everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - port: 8000
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "aethel.selector" . | nindent 14 }}
      ports:
        - port: 8000
        - port: 9000
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    {{- with .Values.networkPolicy.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
