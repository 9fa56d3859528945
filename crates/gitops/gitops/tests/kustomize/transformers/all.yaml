apiVersion: builtin
kind: LabelTransformer
metadata: {name: a}
labels: {a: b}
fieldSpecs: [{path: metadata/labels, create: true}, {kind: Service, path: spec/selector}]
---
apiVersion: builtin
kind: AnnotationsTransformer
metadata: {name: a}
annotations: {c: d}
fieldSpecs: [{kind: Deployment, path: spec/template/metadata/annotations, create: true}]
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: a}
target: {kind: Game}
patch: "- {op: add, path: /spec/a, value: 1}"
---
apiVersion: builtin
kind: PatchJson6902Transformer
metadata: {name: a}
target: {kind: Game, name: game}
jsonOp: "- {op: add, path: /spec/b, value: 2}"
---
apiVersion: builtin
kind: PatchStrategicMergeTransformer
metadata: {name: a}
patches: "{apiVersion: example.com/v1, kind: Game, metadata: {name: game}, spec: {c: 3}}"
---
apiVersion: builtin
kind: ImageTagTransformer
metadata: {name: a}
imageTag: {name: web, newTag: "2"}
fieldSpecs: [{kind: Game, path: spec/image}]
---
apiVersion: builtin
kind: ReplicaCountTransformer
metadata: {name: a}
replica: {name: web, count: 3}
fieldSpecs: [{kind: Deployment, path: spec/replicas, create: true}]
---
apiVersion: builtin
kind: ReplacementTransformer
metadata: {name: a}
replacements: [{source: {kind: Service}, targets: [{select: {kind: Game}, fieldPaths: [spec.host]}]}]
---
apiVersion: builtin
kind: PrefixSuffixTransformer
metadata: {name: a}
prefix: x-
suffix: -y
fieldSpecs: [{kind: ServiceAccount, path: metadata/name}, {path: spec/board}]
