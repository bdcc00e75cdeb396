{{/* The name of all objects. Kubernetes appends 11 characters to it for a label, which may have 63. */}}
{{- define "aethel.name" -}}
{{- $name := ternary .Release.Name (printf "%s-aethel" .Release.Name) (contains "aethel" .Release.Name) -}}
{{- if gt (len $name) 52 }}{{ fail (printf "the name %s has more than 52 characters" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "aethel.secretName" -}}
{{- .Values.secretName | default (include "aethel.name" .) -}}
{{- end }}

{{- define "aethel.selector" -}}
app.kubernetes.io/name: aethel
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "aethel.labels" -}}
{{ include "aethel.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- end }}

{{- define "aethel.image" -}}
{{- with .Values.image -}}
{{- .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end -}}
{{- end -}}
{{- end }}
