apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "nico.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  # Two Pods must not share a Nix store.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{ include "nico.selector" . }}
  template:
    metadata:
      labels:
        {{ include "nico.selector" . }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: nico-operator
      # Replaced by the `token` volume, which Nix builds cannot read.
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- if (.Values.netboot).interface }}
      # DHCP broadcasts do not reach a Pod network.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- pick .Values "terminationGracePeriodSeconds" "imagePullSecrets" "nodeSelector" "tolerations" "affinity" | toYaml | nindent 6 }}
      containers:
        - name: operator
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # An emptyDir is accessible to all users by default, including Nix build users.
          command: [sh, -ec, "chmod 755 /nix; chmod 700 /var/lib/nico; chmod 1777 /tmp; exec tini -- nico operator"]
          env:
            - name: NICO_IDENTITY
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NIX_CONFIG
              value: |
                {{- range $name, $value := .Values.nixConfig }}
                {{ $name }} = {{ include "nico.text" $value }}
                {{- end }}
            {{- with include "nico.namespaces" . | fromJsonArray }}
            - name: NICO_WATCH_NAMESPACES
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if (.Values.admission).enabled }}
            - name: NICO_ADMISSION_WEBHOOK
              value: {{ include "nico.webhook" . }}
            - name: NICO_ADMISSION_PORT
              value: {{ .Values.admission.port | quote }}
            {{- end }}
            {{- if (.Values.netboot).interface }}
            - name: NICO_NETBOOT
              value: {{ .Values.netboot.interface | quote }}
            - name: NICO_BOOT_NAMESPACE
              value: {{ .Values.netboot.namespace | default .Release.Namespace | quote }}
            {{- end }}
            {{- if (.Values.volumes.backups).persistent }}
            - name: NICO_BACKUP_DIRECTORY
              value: /var/lib/nico-backups
            {{- end }}
            {{- range $name, $value := .Values.env }}
            {{- if has $name (list "NICO_IDENTITY" "NICO_NAMESPACE" "NICO_WATCH_NAMESPACES" "NICO_ADMISSION_WEBHOOK" "NICO_ADMISSION_PORT" "NICO_NETBOOT" "NICO_BOOT_NAMESPACE" "NIX_CONFIG" "NIO_BASE_CONFIG_PATH" "METRICS_PORT" "HEALTH_CHECK_PORT") }}
            {{- fail (printf "env.%s is set by the chart" $name) }}
            {{- end }}
            - name: {{ $name }}
              value: {{ include "nico.text" $value | quote }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8080}
            - {name: probes, containerPort: 8081}
            {{- if (.Values.admission).enabled }}
            - {name: admission, containerPort: {{ .Values.admission.port -}} }
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: probes}
            timeoutSeconds: 5
            failureThreshold: 12
          resources: {{- toYaml .Values.resources | nindent 12 }}
          # Runs as root with the capabilities that Nix needs to build as other users.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile: {type: RuntimeDefault}
            capabilities:
              drop: [ALL]
              add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID{{ if (.Values.netboot).interface }}, NET_BIND_SERVICE{{ end }}]
          volumeMounts:
            - {name: store, mountPath: /nix}
            - {name: mirrors, mountPath: /var/lib/nico}
            {{- if (.Values.volumes.backups).persistent }}
            - {name: backups, mountPath: /var/lib/nico-backups}
            {{- else if .Values.volumes.backups }}
            - {name: backups, mountPath: /var/lib/nico/etcd-backups}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- range $name, $volume := .Values.volumes }}
        - name: {{ $name }}
          {{- if $volume.persistent }}
          persistentVolumeClaim: {claimName: nico-{{ $name -}} }
          {{- else }}
          emptyDir: {}
          {{- end }}
        {{- end }}
        - name: tmp
          emptyDir: {}
        - name: token
          projected:
            defaultMode: 256 # 0400
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef: {fieldPath: metadata.namespace}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
