# Lists with a merge key are merged, others replaced; items can be removed and reordered.
resources: [../base, objects.yaml]
patches:
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: many}
      spec:
        template:
          spec:
            containers:
              - name: two
                $patch: delete
              - name: three
                image: three
              - name: one
                args: [new]
                env:
                  - {name: B, value: changed}
                  - {name: A, $patch: delete}
                  - {name: D, value: new}
                ports:
                  - {containerPort: 80, name: web}
                  - {containerPort: 81}
                volumeMounts:
                  - {mountPath: /a, name: other}
            volumes:
              - name: tmp
                emptyDir: {medium: Memory}
              - name: config
                $patch: delete
            tolerations:
              - {key: only, operator: Exists}
            hostAliases:
              - {ip: 10.0.0.1, hostnames: [b]}
  - target: {kind: Service, name: many}
    patch: |-
      apiVersion: v1
      kind: Service
      metadata: {name: whatever}
      spec:
        ports:
          - {port: 80, targetPort: 8080}
          - {port: 443, name: tls}
        selector: {tier: null, app: many}
  - target: {kind: Deployment, name: many}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/-, value: {name: last, image: last}}
      - {op: add, path: /spec/template/spec/containers/0, value: {name: first, image: first}}
      - {op: replace, path: /metadata/annotations/a.b~1c, value: "2"}
      - {op: remove, path: /metadata/annotations/d~0e}
