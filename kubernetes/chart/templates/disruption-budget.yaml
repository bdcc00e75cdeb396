# A drain takes one pod at a time, so w=majority keeps working.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "aethel.name" . }}
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "aethel.selector" . | nindent 6 }}
