resources: [objects.yaml]
namePrefix: x-
namespace: media
commonLabels: {a: b}
commonAnnotations: {c: d}
images: [{name: web, newTag: "2"}]
configurations: [configuration.yaml]
vars:
  - {name: NAME, objref: {apiVersion: v1, kind: Service, name: web}}
  - {name: PORT, objref: {version: v1, kind: Service, name: web}, fieldref: {fieldpath: "spec.ports[0].port"}}
