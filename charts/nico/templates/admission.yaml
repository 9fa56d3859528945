{{- if (.Values.admission).enabled }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: nico-admission
webhooks:
  - name: kubernetesclusters.nico.homystack.com
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: {{ .Values.admission.failurePolicy }}
    # The operator adds the caBundle.
    clientConfig:
      service:
        name: nico-admission
        namespace: {{ .Release.Namespace | quote }}
        path: /validate
    rules:
      - apiGroups: [nico.homystack.com]
        apiVersions: [v1alpha1]
        resources: [kubernetesclusters]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    # No other write depends on the operator.
    matchConditions:
      - name: sets-gates-or-windows
        expression: >-
          ['gates', 'maintenance'].exists(field, object.?spec.?rollout[?field].hasValue() &&
          (oldObject == null || oldObject.?spec.?rollout[?field] != object.?spec.?rollout[?field]))
      # A backup is restored while the operator is stopped. A new cluster that has NICO's finalizer counts as restored.
      - name: is-not-a-restore
        expression: >-
          oldObject != null || !('nico.homystack.com/cluster' in object.metadata.?finalizers.orValue([]))
---
apiVersion: v1
kind: Service
metadata:
  name: nico-admission
  namespace: {{ .Release.Namespace | quote }}
spec:
  selector:
    {{ include "nico.selector" . }}
  ports:
    - {name: https, port: 443, targetPort: admission}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: nico-admission
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [nico-admission]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: nico-admission
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: nico-admission
subjects:
  - kind: ServiceAccount
    name: nico-operator
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
