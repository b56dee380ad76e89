{{- $name := include "lunemq.name" . }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "lunemq.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels: {{- include "lunemq.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "lunemq.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "lunemq.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson .Values.networkPolicy.clients }}
      ports:
        - port: mqtt
        - port: ws
        {{- if .Values.tls.secretName }}
        - port: mqtts
        - port: wss
        {{- end }}
    - from: {{ toJson .Values.networkPolicy.monitoring }}
      ports:
        - port: http
    # Only the pods of this release reach each other's links and etcd.
    - from:
        - podSelector:
            matchLabels: {{- include "lunemq.selector" . | nindent 14 }}
      ports:
        - port: link
        {{- if not .Values.cluster.etcdEndpoints }}
        - port: etcd-client
        - port: etcd-peer
        {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "lunemq.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "lunemq.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with .Values.serviceMonitor.apiKeySecret }}
      basicAuth: # the broker ignores the password
        username: {name: {{ . | quote }}, key: key}
        password: {name: {{ . | quote }}, key: key}
      {{- end }}
{{- end }}
