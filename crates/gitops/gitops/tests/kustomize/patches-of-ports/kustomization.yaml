# A port is known by its number and its protocol. Where some ports have no protocol, kustomize takes two
# for one, and loses one of them.
resources: [objects.yaml]
patches:
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: ports, finalizers: [example.com/c, example.com/a]}
      spec:
        template:
          spec:
            topologySpreadConstraints:
              - {topologyKey: zone, maxSkew: 2, whenUnsatisfiable: ScheduleAnyway}
            containers:
              - name: both
                ports:
                  - {containerPort: 53, name: changed}
                  - {containerPort: 80, protocol: TCP, name: https}
                  - {containerPort: 90}
              - name: first-key
                ports:
                  - {containerPort: 81, name: changed}
                  - {containerPort: 82}
  - patch: |-
      apiVersion: v1
      kind: Service
      metadata: {name: ports}
      spec:
        ports:
          - {port: 80, protocol: TCP, targetPort: web}
          - {port: 443, name: https}
  - patch: |-
      apiVersion: v1
      kind: Service
      metadata: {name: deleted}
      spec:
        ports:
          - {port: 80, protocol: TCP, $patch: delete}
          - {port: 81, $patch: delete}
