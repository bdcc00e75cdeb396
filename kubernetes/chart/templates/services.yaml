# For clients: leads to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "aethel.name" . }}
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "aethel.selector" . | nindent 4 }}
  ports:
    - name: http
      port: 8000
      targetPort: http
---
# For members: its name resolves to all pods. That includes those that are not ready, because a pod becomes ready only
# after it has found another.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "aethel.name" . }}-members
  labels:
    {{- include "aethel.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "aethel.selector" . | nindent 4 }}
  ports:
    - name: http
      port: 8000
      targetPort: http
    - name: p2p
      port: 9000
      targetPort: p2p
