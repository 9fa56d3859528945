# Labels go into the claims of a StatefulSet that has some, and make none where there are none.
resources: [objects.yaml]
commonLabels: {a: b}
