# What `$patch` and null do in mappings and lists. Directives that kustomize does not know stay.
resources: [objects.yaml]
patches:
  - patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: directives, labels: {a: null, new: x}}
      spec:
        template:
          spec:
            nodeSelector: {$patch: replace, e: f}
            affinity: {nodeAffinity: {a: null}, podAffinity: {$patch: delete, b: c}}
            containers:
              - name: one
                $patch: merge
                $retainKeys: [name, image]
                resources: {limits: {$patch: delete}, requests: {cpu: null, memory: 1Gi}}
                securityContext: {capabilities: {drop: [C]}}
                $setElementOrder/env: [{name: B}, {name: A}]
                env:
                  - {name: B, value: null, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
                  - {name: C, $patch: delete}
              - {name: two, $patch: replace, image: other}
              - {name: three, image: three, args: null, env: []}
            volumes:
              - {name: v, emptyDir: null, $retainKeys: [name]}
            hostAliases:
              - {ip: 10.0.0.2, hostnames: [b]}
              - $patch: replace
            tolerations:
              - {key: b}
              - $patch: replace
        volumeClaimTemplates:
          - {metadata: {name: other}}
  - patch: |-
      apiVersion: example.com/v1
      kind: Thing
      metadata: {name: thing, finalizers: [example.com/b]}
      spec:
        containers: [{name: b, $patch: merge}]
        list: null
        map: {$patch: delete}
        other: {a: null, b: {}}
  - patch: |-
      apiVersion: autoscaling/v2
      kind: HorizontalPodAutoscaler
      metadata: {name: newer, finalizers: [example.com/b]}
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: replaced}
      $patch: replace
      data: {c: d}
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: removed}
      $patch: delete
