apiVersion: v1
kind: ConfigMap
metadata:
  name: cilium-config
data:
  kube-proxy-replacement: {{ quote .Values.kubeProxyReplacement }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: cilium
spec:
  selector:
    matchLabels: {k8s-app: cilium}
  template:
    metadata:
      labels: {k8s-app: cilium}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      containers:
        - name: cilium-agent
          image: registry.invalid/cilium:{{ .Chart.Version | replace "+" "_" }}
          envFrom: [{configMapRef: {name: cilium-config}}]
          {{- if .Values.k8sServiceHost }}
          env:
            - {name: KUBERNETES_SERVICE_HOST, value: {{ quote .Values.k8sServiceHost }}}
            - {name: KUBERNETES_SERVICE_PORT, value: {{ quote .Values.k8sServicePort }}}
          {{- end }}
      volumes:
        - {name: etc-cni-netd, hostPath: {path: /etc/cni/net.d}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cilium-operator
spec:
  replicas: {{ .Values.operator.replicas }}
  selector:
    matchLabels: {name: cilium-operator}
  template:
    metadata:
      labels: {name: cilium-operator}
    spec:
      hostNetwork: true
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node.kubernetes.io/not-ready, operator: Exists}
      containers:
        - name: cilium-operator
          image: registry.invalid/cilium-operator:{{ .Chart.Version | replace "+" "_" }}
{{- if and .Values.prometheus.enabled .Values.prometheus.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: cilium-agent
spec:
  selector:
    matchLabels: {k8s-app: cilium}
  endpoints: [{port: metrics}]
{{- end }}
{{- /* The real operator makes these definitions when it starts. */}}
{{- range $kind, $plural := dict "CiliumLoadBalancerIPPool" "ciliumloadbalancerippools" "CiliumL2AnnouncementPolicy" "ciliuml2announcementpolicies" }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ $plural }}.cilium.io
spec:
  group: cilium.io
  scope: Cluster
  names: {kind: {{ $kind }}, plural: {{ $plural }}}
  versions:
    {{- range ternary (list "v2alpha1" "v2") (list "v2alpha1") (hasSuffix "Pool" $kind) }}
    - name: {{ . }}
      served: true
      storage: {{ eq . "v2alpha1" }}
      schema:
        openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
    {{- end }}
{{- end }}
