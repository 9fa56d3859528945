apiVersion: v1
kind: Pod
metadata: {name: sidecar, namespace: default}
spec:
  initContainers:
  - {name: prepare, image: "app:1"}
  - {name: ship, image: "app:1", restartPolicy: Always, ports: [{containerPort: 81}], startupProbe: {tcpSocket: {port: 81}},
    readinessProbe: {httpGet: {port: 81}}, lifecycle: {preStop: {exec: {command: [flush]}}}}
  containers: [{name: main, image: "app:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: probes, namespace: default}
spec:
  containers:
  - {name: main, image: "app:1", ports: [{name: health, containerPort: 80}], startupProbe: {grpc: {port: 90, service: ""}},
    livenessProbe: {httpGet: {port: health, scheme: HTTPS, httpHeaders: [{name: Accept, value: ""}]}, terminationGracePeriodSeconds: 5},
    readinessProbe: {exec: {command: [ready]}, successThreshold: 3, initialDelaySeconds: 0}}
---
apiVersion: v1
kind: Pod
metadata: {name: hooks, namespace: default}
spec:
  containers: [{name: main, image: "app:1", lifecycle: {postStart: {httpGet: {port: 80, path: warm}}, preStop: {sleep: {seconds: 0}}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: numbers, namespace: default}
spec:
  containers:
  - {name: main, image: "app:1", resources: {requests: {cpu: 0.25, memory: 129e6, ephemeral-storage: 1.5Gi}, limits: {cpu: 2, memory: 268435456, example.com/card: 1}}}
  - {name: small, image: "app:1", resources: {requests: {cpu: .1, memory: 0}, limits: {cpu: ".5", memory: 400m}}}
---
apiVersion: v1
kind: Pod
metadata: {name: shared-budget, namespace: default}
spec:
  resources: {requests: {cpu: 1}, limits: {cpu: 2, memory: 1Gi}}
  containers: [{name: main, image: "app:1", resources: {limits: {cpu: 500m}}}, {name: other, image: "app:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: huge-pages, namespace: default}
spec:
  containers: [{name: main, image: "app:1", resources: {limits: {hugepages-2Mi: 8Mi, hugepages-1Gi: 1Gi, memory: 1Gi}}}]
  volumes: [{name: pages, emptyDir: {medium: HugePages-2Mi}}]
---
apiVersion: v1
kind: Pod
metadata: {name: resizable, namespace: default}
spec:
  containers: [{name: main, image: "app:1", resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}, {resourceName: memory, restartPolicy: RestartContainer}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: downward, namespace: default}
spec:
  containers:
  - name: main
    image: "app:1"
    env:
    - {name: ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
    - {name: PART, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app.kubernetes.io/name']"}}}
    - {name: CORES, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1}}}
    - {name: BYTES, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "0"}}}
  volumes:
  - {name: about, downwardAPI: {items: [{path: all/notes, fieldRef: {fieldPath: metadata.annotations}},
    {path: memory, resourceFieldRef: {containerName: main, resource: requests.memory, divisor: 1Mi}}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: variables, namespace: default}
spec:
  containers:
  - {name: main, image: "app:1", args: ["$(MODE)"], envFrom: [{prefix: APP_, configMapRef: {name: settings}}, {secretRef: {name: opaque, optional: true}}],
    env: [{name: EMPTY}, {name: "1st:level", value: "$$(MODE)"}, {name: MODE, value: "", valueFrom: {configMapKeyRef: {name: settings, key: .mode}}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: projected, namespace: default}
spec:
  containers: [{name: main, image: "app:1"}]
  volumes:
  - name: all
    projected:
      defaultMode: 0644
      sources:
      - secret: {name: opaque, items: [{key: a, path: keys/a, mode: 0777}]}
      - configMap: {name: settings, optional: true}
      - downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}
  - {name: nothing, projected: {}}
---
apiVersion: v1
kind: Pod
metadata: {name: projected-token, namespace: default}
spec:
  serviceAccountName: runner
  containers: [{name: main, image: "app:1"}]
  volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: a}}, {serviceAccountToken: {path: b, audience: shop, expirationSeconds: 600}}]}}]
---
apiVersion: v1
kind: Pod
metadata: {name: token-of-default-account, namespace: default}
spec:
  containers: [{name: main, image: "app:1"}]
  volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: a}}]}}]
---
apiVersion: v1
kind: Pod
metadata: {name: ephemeral, namespace: default}
spec:
  containers: [{name: main, image: "app:1", volumeMounts: [{name: inline, mountPath: /in}], volumeDevices: [{name: raw, devicePath: /dev/raw}]}]
  volumes:
  - {name: inline, csi: {driver: disk.example.com, volumeAttributes: {size: small}, nodePublishSecretRef: {name: opaque}}}
  - {name: raw, ephemeral: {volumeClaimTemplate: {metadata: {labels: {use: scratch}}, spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: mounts, namespace: default}
spec:
  containers:
  - {name: main, image: "app:1", securityContext: {privileged: true}, volumeMounts: [{name: host, mountPath: /a, mountPropagation: Bidirectional},
    {name: host, mountPath: /b, readOnly: true, recursiveReadOnly: Enabled}, {name: bare, mountPath: c, subPath: a..b/c},
    {name: memory, mountPath: /d, subPathExpr: "$(POD)"}]}
  volumes: [{name: host, hostPath: {path: /, type: ""}}, {name: bare}, {name: blank, emptyDir: null}, {name: memory, emptyDir: {medium: Memory, sizeLimit: 1048576}}]
---
apiVersion: v1
kind: Pod
metadata: {name: remote-volumes, namespace: default}
spec:
  containers: [{name: main, image: "app:1"}]
  volumes:
  - {name: a, nfs: {server: files.example.com, path: /}}
  - {name: b, iscsi: {targetPortal: "192.0.2.1:3260", iqn: "iqn.2020-01.com.example:disk", lun: 0}}
  - {name: c, fc: {targetWWNs: [500a000000000001], lun: 0}}
  - {name: d, persistentVolumeClaim: {claimName: chosen, readOnly: true}}
---
apiVersion: v1
kind: Pod
metadata: {name: confined, namespace: default}
spec:
  hostUsers: false
  securityContext: {runAsUser: 0, fsGroup: 7, fsGroupChangePolicy: OnRootMismatch, supplementalGroups: [0], supplementalGroupsPolicy: Strict,
    seLinuxChangePolicy: Recursive, seLinuxOptions: {level: "s0:c1,c2"}, seccompProfile: {type: Localhost, localhostProfile: own/a.json},
    sysctls: [{name: net/ipv4/ip_local_port_range, value: 2000 60000}]}
  containers: [{name: main, image: "app:1", securityContext: {procMount: Unmasked, capabilities: {drop: [all], add: [NET_RAW]}, appArmorProfile: {type: Localhost, localhostProfile: own}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: windows, namespace: default}
spec:
  os: {name: windows}
  hostNetwork: true
  securityContext: {windowsOptions: {hostProcess: true, runAsUserName: 'NT AUTHORITY\Local service'}}
  containers: [{name: main, image: "app:1", volumeMounts: [{name: logs, mountPath: 'C:\logs'}]}]
  volumes: [{name: logs, hostPath: {path: 'D:\logs'}}]
---
apiVersion: v1
kind: Pod
metadata: {name: own.dns, namespace: default}
spec:
  hostname: first
  subdomain: headless
  setHostnameAsFQDN: true
  dnsPolicy: None
  dnsConfig: {nameservers: [192.0.2.53, "2001:db8::53"], searches: [example.com., _sip.example.com, .], options: [{name: rotate}]}
  hostAliases: [{ip: "::1", hostnames: [self.test]}]
  containers: [{name: main, image: "app:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: affine, namespace: default, labels: {tenant: a}}
spec:
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [worker]}]}]}
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: {matchExpressions: [{key: cores, operator: Gt, values: ["4"]}]}}]
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: pool, namespaceSelector: {}, mismatchLabelKeys: [tenant], labelSelector: {matchExpressions: [{key: tenant, operator: Exists}]}}
  containers: [{name: main, image: "app:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: tolerant, namespace: default}
spec:
  tolerations: [{operator: Exists}, {key: a}, {key: b, value: c, effect: NoExecute, tolerationSeconds: 0}, {key: d, operator: Exists, effect: ""}]
  containers: [{name: main, image: "app:1"}]
---
apiVersion: v1
kind: Pod
metadata: {name: gated, namespace: default}
spec:
  schedulingGates: [{name: example.com/budget}]
  readinessGates: [{conditionType: example.com/Balanced}]
  shareProcessNamespace: true
  containers: [{name: main, image: "app:1"}]
---
apiVersion: v1
kind: PodTemplate
metadata: {name: pattern, namespace: default}
template: {spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: spread, namespace: default}
spec:
  selector: {matchLabels: {app: spread}}
  template:
    metadata: {labels: {app: spread}}
    spec:
      topologySpreadConstraints:
      - {maxSkew: 1, minDomains: 2, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}, matchLabelKeys: [pod-template-hash]}
      - {maxSkew: 2, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, nodeTaintsPolicy: Honor}
      containers: [{name: main, image: "app:1"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: surging, namespace: default}
spec:
  strategy: {rollingUpdate: {maxSurge: 200%, maxUnavailable: 0}}
  selector: {matchLabels: {app: surging}}
  template: {metadata: {labels: {app: surging}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: no-surge, namespace: default}
spec:
  strategy: {rollingUpdate: {maxSurge: 0}}
  selector: {matchLabels: {app: no-surge}}
  template: {metadata: {labels: {app: no-surge}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recreated, namespace: default, creationTimestamp: null}
spec:
  replicas: 0
  paused: true
  revisionHistoryLimit: 0
  strategy: {type: Recreate, rollingUpdate: null}
  selector: {matchLabels: {app: recreated}}
  template: {metadata: {labels: {app: recreated}}, spec: {containers: [{name: main, image: "app:1"}]}}
status: {}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: by-expression, namespace: default}
spec:
  selector: {matchExpressions: [{key: app, operator: In, values: [a, b]}, {key: old, operator: DoesNotExist}]}
  template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: implied-selector, namespace: default}
spec:
  template: {metadata: {name: old, labels: {app: old}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: no-service, namespace: default}
spec:
  selector: {matchLabels: {app: no-service}}
  template: {metadata: {labels: {app: no-service}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: partitioned, namespace: default}
spec:
  serviceName: headless
  ordinals: {start: 5}
  podManagementPolicy: Parallel
  updateStrategy: {rollingUpdate: {partition: 9}}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  selector: {matchLabels: {app: partitioned}}
  template: {metadata: {labels: {app: partitioned}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: raw-disks, namespace: default}
spec:
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: raw-disks}}
  template:
    metadata: {labels: {app: raw-disks}}
    spec:
      containers: [{name: main, image: "app:1", volumeDevices: [{name: data, devicePath: /dev/data}]}]
  volumeClaimTemplates: [{metadata: {name: data}, spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: claim-over-volume, namespace: default}
spec:
  selector: {matchLabels: {app: claim-over-volume}}
  template:
    metadata: {labels: {app: claim-over-volume}}
    spec:
      containers: [{name: main, image: "app:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, emptyDir: {}}]
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: seeded, namespace: default}
spec:
  serviceName: headless
  selector: {matchLabels: {app: seeded}}
  template:
    metadata: {labels: {app: seeded}}
    spec:
      initContainers: [{name: seed, image: "app:1", volumeMounts: [{name: data, mountPath: /data, subPath: db}]}]
      containers: [{name: main, image: "app:1"}]
  volumeClaimTemplates: [{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: overlapping, namespace: default}
spec:
  updateStrategy: {rollingUpdate: {maxSurge: 10%, maxUnavailable: 0}}
  selector: {matchLabels: {app: overlapping}}
  template: {metadata: {labels: {app: overlapping}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: on-host, namespace: default}
spec:
  updateStrategy: {type: OnDelete, rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: on-host}}
  template:
    metadata: {labels: {app: on-host}}
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      containers: [{name: main, image: "app:1", ports: [{containerPort: 53}, {containerPort: 53, hostPort: 53, protocol: UDP}]}]
---
apiVersion: apps/v1
kind: ControllerRevision
metadata: {name: on-host-1, namespace: default}
revision: 1
data: {spec: {}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: queue, namespace: default}
spec:
  parallelism: 3
  suspend: true
  ttlSecondsAfterFinished: 0
  managedBy: example.com/queue
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: indexed, namespace: default}
spec:
  completionMode: Indexed
  completions: 8
  successPolicy: {rules: [{succeededIndexes: "0,4-7", succeededCount: 2}, {succeededCount: 6}]}
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: one-index, namespace: default}
spec:
  completionMode: Indexed
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: per-index, namespace: default}
spec:
  completionMode: Indexed
  completions: 4
  backoffLimitPerIndex: 0
  maxFailedIndexes: 4
  podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [3, 9]}}]}
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: failure-policy, namespace: default}
spec:
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
    - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
    - {action: FailJob, onExitCodes: {containerName: main, operator: NotIn, values: [0, 75]}}
  template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: own-selector, namespace: default}
spec:
  manualSelector: true
  selector: {matchLabels: {app: own-selector}}
  template:
    metadata: {labels: {app: own-selector}}
    spec:
      restartPolicy: OnFailure
      activeDeadlineSeconds: 60
      initContainers: [{name: proxy, image: "app:1", restartPolicy: Always}]
      containers: [{name: main, image: "app:1"}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: weekdays, namespace: default}
spec:
  schedule: "5/10 0-20/4 ? JAN,jul mon-fri"
  timeZone: Etc/GMT+2
  concurrencyPolicy: Replace
  failedJobsHistoryLimit: 0
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: default}
spec:
  schedule: "@midnight"
  jobTemplate:
    spec:
      completionMode: Indexed
      completions: 2
      podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
      template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: v1
kind: Service
metadata: {name: headless, namespace: default}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: seeded}}
---
apiVersion: v1
kind: Service
metadata: {name: alias, namespace: default}
spec: {type: ExternalName, externalName: db.example.com.}
---
apiVersion: v1
kind: Service
metadata: {name: no-selector, namespace: default}
spec: {externalIPs: [192.0.2.7], ports: [{name: longer-than-fifteen-letters, port: 80, targetPort: web, appProtocol: kubernetes.io/h2c}]}
---
apiVersion: v1
kind: Service
metadata: {name: on-nodes, namespace: default}
spec: {type: NodePort, ports: [{name: tcp, port: 53, nodePort: 30053}, {name: udp, port: 53, nodePort: 30053, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: balanced, namespace: default}
spec: {type: LoadBalancer, loadBalancerClass: example.com/edge, allocateLoadBalancerNodePorts: false, externalTrafficPolicy: Local,
  loadBalancerSourceRanges: [192.0.2.0/24], ports: [{port: 9, protocol: SCTP}]}
---
apiVersion: v1
kind: Service
metadata: {name: fixed-address, namespace: default}
spec: {type: LoadBalancer, clusterIP: 10.96.0.20, externalTrafficPolicy: Local, healthCheckNodePort: 30099, ports: [{port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.9}]}}
---
apiVersion: v1
kind: Service
metadata: {name: sticky, namespace: default}
spec: {clusterIP: "", sessionAffinity: ClientIP, internalTrafficPolicy: Local, trafficDistribution: PreferClose, ports: [{port: 80}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: by-address, namespace: default}
subsets: [{addresses: [{ip: 192.0.2.1}], notReadyAddresses: [{ip: 192.0.2.2, hostname: b}], ports: [{port: 80}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: no-selector-1, namespace: default, labels: {kubernetes.io/service-name: no-selector}}
addressType: IPv6
ports: [{name: "", port: 80}]
endpoints: [{addresses: ["2001:db8::1"], conditions: {ready: true}, hints: {forZones: [{name: a}]}}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: no-endpoints, namespace: default}
addressType: IPv4
---
apiVersion: v1
kind: Service
metadata: {name: dual-preferred, namespace: default}
spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv6, IPv4], ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: dual-required, namespace: default}
spec: {ipFamilyPolicy: RequireDualStack, clusterIP: 10.96.0.21, clusterIPs: [10.96.0.21, "fd00::21"], ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: more-addresses}
spec: {cidrs: [10.97.0.0/24, "fd01::/112"]}
---
apiVersion: networking.k8s.io/v1
kind: IPAddress
metadata: {name: "fd00::99"}
spec: {parentRef: {group: "", resource: services, namespace: default, name: dual-preferred}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: to-resource, namespace: default}
spec: {defaultBackend: {resource: {apiGroup: example.com, kind: Bucket, name: pictures}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wildcard, namespace: default}
spec:
  ingressClassName: edge
  tls: [{hosts: ["*.example.com"]}, {secretName: tls}]
  rules:
  - {host: "*.example.com", http: {paths: [{path: /a/, pathType: Exact, backend: {service: {name: on-nodes, port: {name: tcp}}}}]}}
  - {http: {paths: [{pathType: ImplementationSpecific, backend: {service: {name: sticky, port: {number: 80}}}}]}}
  - {host: example.org}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: edge}
spec: {controller: example.com/edge, parameters: {apiGroup: example.com, kind: Edge, name: outer}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: inner}
spec: {controller: example.com/edge, parameters: {scope: Namespace, namespace: default, kind: ConfigMap, name: settings}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed, namespace: default}
spec: {policyTypes: [Ingress, Egress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: open, namespace: default}
spec: {podSelector: {}, ingress: [{}], egress: [{}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ranges, namespace: default}
spec:
  podSelector: {matchLabels: null}
  ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: a}}}], ports: [{port: web}, {protocol: UDP}]}]
  egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.0.0.0/8]}}, {ipBlock: {cidr: "::/0"}}], ports: [{port: 7000, endPort: 7100}]}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shared}
spec: {capacity: {storage: 1000000000}, accessModes: [ReadWriteMany, ReadOnlyMany], persistentVolumeReclaimPolicy: Recycle, storageClassName: "",
  mountOptions: [nfsvers=4.2], claimRef: {namespace: default, name: chosen}, nfs: {server: 192.0.2.1, path: /a}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: driven}
spec: {capacity: {storage: 1Ti}, accessModes: [ReadWriteOncePod], volumeAttributesClassName: fast,
  csi: {driver: disk.example.com, volumeHandle: "pool/a#1", nodeExpandSecretRef: {namespace: default, name: opaque}}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], volumeMode: Block, local: {path: /dev/sdb},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: chosen, namespace: default}
spec: {storageClassName: "", volumeName: shared, selector: {matchLabels: {a: b}}, accessModes: [ReadWriteMany], resources: {requests: {storage: 1000}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: cloned, namespace: default}
spec: {dataSource: {kind: PersistentVolumeClaim, name: chosen}, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: populated, namespace: default}
spec: {dataSourceRef: {apiGroup: example.com, kind: Archive, name: monday}, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: zonal}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [a, b]}]}]
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: fast}
driverName: disk.example.com
parameters: {iops: "900"}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disk.example.com}
spec: {storageCapacity: true, volumeLifecycleModes: [Persistent, Ephemeral], fsGroupPolicy: File, tokenRequests: [{audience: ""}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata: {name: zone-a, namespace: default}
storageClassName: zonal
capacity: 1Ti
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: storage-worker}
spec: {drivers: [{name: disk.example.com, nodeID: a, allocatable: {count: 8}}]}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: attached}
spec: {attacher: disk.example.com, nodeName: worker, source: {persistentVolumeName: driven}}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: by-cpu, namespace: default}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: surging}, maxReplicas: 1, targetCPUUtilizationPercentage: 150}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: by-everything, namespace: default}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: surging}
  maxReplicas: 9
  metrics:
  - {type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 1Gi}}}
  - {type: ContainerResource, containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 70}}}
  - {type: Pods, pods: {metric: {name: load}, target: {type: AverageValue, averageValue: 0.5}}}
  - {type: Object, object: {metric: {name: hits}, describedObject: {kind: Service, name: sticky}, target: {type: Value, value: 2k}}}
  - {type: External, external: {metric: {name: "queue|depth", selector: {matchLabels: {a: b}}}, target: {type: AverageValue, averageValue: 20}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: only-up, namespace: default}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: surging}
  maxReplicas: 9
  behavior: {scaleDown: {selectPolicy: Disabled}, scaleUp: {stabilizationWindowSeconds: 0, policies: [{type: Percent, value: 300, periodSeconds: 1800}]}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: all-stay, namespace: default}
spec: {minAvailable: 100%, selector: {}, unhealthyPodEvictionPolicy: AlwaysAllow}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: none-go, namespace: default}
spec: {maxUnavailable: 0, selector: {matchLabels: {app: a}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: "shop:Reader", namespace: default}
rules: [{apiGroups: ["", "*"], resources: [pods/log, "*/scale"], resourceNames: [a], verbs: [get, approve]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "shop:aggregate"}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {example.com/shop: "true"}}]}
rules: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "shop::health", labels: {example.com/shop: "true"}}
rules: [{nonResourceURLs: [/livez, "/livez/*"], verbs: ["*"]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: "shop:readers", namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "shop:Reader"}
subjects: [{kind: ServiceAccount, name: robot}, {kind: User, name: Kim@example.com}, {kind: Group, name: "system:serviceaccounts:shop", apiGroup: ""}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: implied-group, namespace: default}
roleRef: {kind: ClusterRole, name: view}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "shop:robots"}
roleRef: {apiGroup: "", kind: ClusterRole, name: "shop:aggregate"}
subjects: [{kind: ServiceAccount, name: robot, namespace: default}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: robot, namespace: default}
automountServiceAccountToken: false
imagePullSecrets: [{name: registry}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: default}
immutable: true
data: {.mode: "", A_b-c.ini: "a=1\n"}
binaryData: {blob: AAEC}
---
apiVersion: v1
kind: Secret
metadata: {name: opaque, namespace: default}
data: {a: YQ==, .hidden: "", wrapped: "YWJj\nZGVm\n"}
stringData: {a: b}
---
apiVersion: v1
kind: Secret
metadata: {name: account-token, namespace: default, annotations: {kubernetes.io/service-account.name: robot}}
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: Secret
metadata: {name: old-registry, namespace: default}
type: kubernetes.io/dockercfg
data: {.dockercfg: "e30=\n"}
---
apiVersion: v1
kind: Secret
metadata: {name: registry, namespace: default}
type: kubernetes.io/dockerconfigjson
stringData: {.dockerconfigjson: '{"auths": {}}'}
---
apiVersion: v1
kind: Secret
metadata: {name: basic, namespace: default}
type: kubernetes.io/basic-auth
stringData: {username: kim}
---
apiVersion: v1
kind: Secret
metadata: {name: ssh, namespace: default}
type: kubernetes.io/ssh-auth
stringData: {ssh-privatekey: placeholder}
---
apiVersion: v1
kind: Secret
metadata: {name: tls, namespace: default}
type: kubernetes.io/tls
data: {tls.crt: "", tls.key: ""}
---
apiVersion: v1
kind: Secret
metadata: {name: bootstrap-token-aaaaaa, namespace: default}
type: bootstrap.kubernetes.io/token
stringData: {token-id: aaaaaa, token-secret: aaaaaaaaaaaaaaaa, usage-bootstrap-signing: "true"}
---
apiVersion: v1
kind: Secret
metadata: {name: own-type, namespace: default}
type: example.com/licence
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: counts, namespace: default}
spec: {hard: {cpu: 1.5, pods: 1k, services.nodeports: 0, count/jobs.batch: 5, requests.example.com/card: 2, hugepages-2Mi: 1Gi,
  zonal.storageclass.storage.k8s.io/requests.storage: 1Ti}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: scoped, namespace: default}
spec: {hard: {pods: 3}, scopes: [BestEffort, NotTerminating], scopeSelector: {matchExpressions: [{scopeName: CrossNamespacePodAffinity, operator: Exists}]}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: by-priority, namespace: default}
spec: {scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [patient]}]}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: by-attributes, namespace: default}
spec: {hard: {requests.storage: 9Gi, persistentvolumeclaims: 2}, scopeSelector: {matchExpressions: [{scopeName: VolumeAttributesClass, operator: In, values: [fast]}]}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: bounds, namespace: default}
spec:
  limits:
  - {type: Container, min: {cpu: 0.1}, max: {cpu: 2}, defaultRequest: {cpu: 1}, maxLimitRequestRatio: {cpu: 4}}
  - {type: Pod, max: {memory: 4Gi}}
  - {type: PersistentVolumeClaim, min: {storage: 1Gi}}
---
apiVersion: v1
kind: Namespace
metadata: {name: 1st-shop, labels: {blank: ""}}
spec: {finalizers: [kubernetes]}
---
apiVersion: v1
kind: Node
metadata: {name: worker}
spec: {podCIDRs: [10.1.0.0/24, "fd02::/64"], taints: [{key: a, effect: NoSchedule}, {key: a, effect: NoExecute}]}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: leader, namespace: default}
spec: {holderIdentity: a_1, leaseDurationSeconds: 15, renewTime: "2025-01-02T03:04:05.000006Z"}
---
apiVersion: v1
kind: Event
metadata: {name: probes.1, namespace: default}
involvedObject: {kind: Pod, namespace: default, name: probes}
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: probes.2, namespace: default}
regarding: {kind: Pod, namespace: default, name: probes}
eventTime: "2025-01-02T03:04:05.000006Z"
type: Normal
action: Start
reason: Started
reportingController: example.com/shop
reportingInstance: a
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: patient}
value: -10
preemptionPolicy: Never
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: boxed}
handler: box
overhead: {podFixed: {cpu: 0.1, memory: 64Mi}}
scheduling: {nodeSelector: {box: ""}, tolerations: [{key: box, operator: Exists}]}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: cards}
spec: {selectors: [{cel: {expression: "device.driver == 'card.example.com'"}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: worker-cards}
spec: {driver: card.example.com, nodeName: worker, pool: {name: worker, generation: 1, resourceSliceCount: 1}, devices: [{name: a}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: one-card, namespace: default}
spec: {devices: {requests: [{name: card, exactly: {deviceClassName: cards}}]}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: any-card, namespace: default}
spec: {spec: {devices: {requests: [{name: card, firstAvailable: [{name: two, deviceClassName: cards, count: 2}, {name: one, deviceClassName: cards}]}]}}}
---
apiVersion: v1
kind: Pod
metadata: {name: with-cards, namespace: default}
spec:
  resourceClaims: [{name: a, resourceClaimName: one-card}, {name: b, resourceClaimTemplateName: any-card}]
  containers: [{name: main, image: "app:1", resources: {claims: [{name: a, request: card}, {name: b}]}}]
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: "shop:Kim"}
spec:
  signerName: kubernetes.io/kube-apiserver-client
  expirationSeconds: 600
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHTk1FRUNBUUF3RGpFTU1Bb0dBMVVFQXd3RGEybHRNQ293QlFZREsyVndBeUVBZDdNRVQzdDZyUnpXa3VCTgpvbUJUSnI0TDM4NFVLM1hoWGhrNHYzdmZmVGlnQURBRkJnTXJaWEFEUVFEU1FaZ01DMFhhMXc0UnlKbTExbm5WCmZMZ1FOK1h1VXZUUmovOGRRVVduWnhKakx0M3hhSXJNSW9PWDI1TDVnckduRjA5N2k3cG5RZEV4WVhTWjMyME4KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: shop-requests}
spec:
  priorityLevelConfiguration: {name: queued}
  rules:
  - subjects: [{kind: Group, group: {name: shop}}, {kind: ServiceAccount, serviceAccount: {namespace: default, name: "*"}}]
    nonResourceRules: [{verbs: ["*"], nonResourceURLs: [/livez]}]
    resourceRules: [{verbs: [list], apiGroups: [""], resources: ["*"], clusterScope: true}]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: queued}
spec: {type: Limited, limited: {nominalConcurrencyShares: 0, limitResponse: {type: Queue, queuing: {}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: injector}
webhooks:
- {name: inject.example.com, sideEffects: NoneOnDryRun, admissionReviewVersions: [v2, v1beta1], reinvocationPolicy: IfNeeded,
  clientConfig: {caBundle: Cg==, service: {namespace: default, name: sticky, path: /inject/}},
  rules: [{operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*", pods/exec, "*/status"], scope: "*"}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: judge}
webhooks:
- {name: judge.example.com, sideEffects: None, admissionReviewVersions: [v1], timeoutSeconds: 30, objectSelector: {},
  clientConfig: {url: "https://judge.invalid:8443/a"},
  matchConditions: [{name: example.com/others, expression: "!authorizer.group('').resource('pods').check('skip').allowed()"}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: few-replicas}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}]}
  variables: [{name: most, expression: "int(params.data.?most.orValue('3'))"}]
  validations: [{expression: object.spec.replicas <= variables.most, messageExpression: "'at most ' + string(variables.most)", reason: Forbidden}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: only-audit}
spec:
  matchConstraints: {resourceRules: [{operations: [DELETE], apiGroups: [""], apiVersions: [v1], resources: [pods], resourceNames: [a]}]}
  auditAnnotations: [{key: who, valueExpression: string(request.userInfo.username)}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: few-everywhere}
spec: {policyName: few-replicas, validationActions: [Warn, Audit], paramRef: {selector: {}, parameterNotFoundAction: Allow}, matchResources: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Shop, plural: shops, categories: [all]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
    selectableFields: [{jsonPath: .spec.size}]
    additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}]
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            default: {size: 1}
            x-kubernetes-validations: [{rule: self.size >= oldSelf.size, fieldPath: .size}]
            properties:
              size: {type: integer, default: 1, minimum: 0, enum: [1, 2], example: 2}
              port: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
              tags: {type: array, nullable: true, default: [a], items: {type: string}, x-kubernetes-list-type: set}
              notes: {type: object, additionalProperties: true}
              inner: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: edges.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {kind: Edge, plural: edges}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: sticky}}}}
  versions:
  - {name: v1alpha1, served: false, storage: false, deprecated: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {x-kubernetes-preserve-unknown-fields: true}}}
status: {acceptedNames: {kind: "", plural: ""}, conditions: null, storedVersions: []}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.stock.example.com}
spec: {group: stock.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 10, service: {namespace: default, name: sticky}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: owner-label}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}
  reinvocationPolicy: Never
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: '[JSONPatch{op: "add", path: "/metadata/labels/owner", value: "ops"}]'}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: owner-label}
spec: {policyName: owner-label}
---
# Zero values that mean the default, as charts write them.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zero-values, namespace: default}
spec:
  podManagementPolicy: ""
  updateStrategy: {type: ""}
  persistentVolumeClaimRetentionPolicy: {whenScaled: ""}
  selector: {matchLabels: {type: ""}}
  template:
    metadata: {labels: {type: ""}}
    spec:
      dnsPolicy: ""
      hostname: ""
      subdomain: ""
      nodeName: ""
      restartPolicy: ""
      containers:
      - {name: main, image: "app:1", imagePullPolicy: "", ports: [{containerPort: 80, hostPort: 0, protocol: ""}],
        livenessProbe: {httpGet: {port: 80, path: "", scheme: ""}, successThreshold: 0}}
---
apiVersion: v1
kind: Service
metadata: {name: zero-values, namespace: default}
spec: {type: NodePort, clusterIP: 10.96.0.21, clusterIPs: [], externalTrafficPolicy: "", sessionAffinity: "", ports: [{port: 80, nodePort: 0}]}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: empty-selector, namespace: default}
spec: {selector: {}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: "app:1"}]}}}
---
# Without fields that only the schemas require.
apiVersion: v1
kind: Pod
metadata: {name: fewer-fields, namespace: default}
spec:
  securityContext: {sysctls: [{name: kernel.shm_rmid_forced}]}
  imagePullSecrets: [{}]
  affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1}]}}
  volumes: [{name: disk, iscsi: {targetPortal: "192.0.2.1:3260", iqn: "iqn.2001-04.com.example:disk"}}]
  containers: [{name: main, image: "app:1", lifecycle: {preStop: {sleep: {}}}, readinessProbe: {httpGet: {port: 80, httpHeaders: [{name: Accept}]}}}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: fewer-fields}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], iscsi: {targetPortal: "192.0.2.1:3260", iqn: "iqn.2001-04.com.example:disk"}}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: fewer-fields.example.com}
---
# A name that is no subdomain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: "system:Web", namespace: default}
spec: {maxUnavailable: 1}
---
# An empty source is dropped.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: empty-source, namespace: default}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, dataSource: {}}
