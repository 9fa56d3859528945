# Kinds that came after Kubernetes 1.21 get a namespace, whether they have one or not; a subject gets that
# of its service account; Knative's Service has a selector to kustomize.
resources: [objects.yaml]
namespace: put
commonLabels: {both: common}
labels: [{pairs: {both: label, other: label}}]
