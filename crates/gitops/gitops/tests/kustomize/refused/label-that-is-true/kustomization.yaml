resources: [object.yaml]
commonLabels: {enabled: yes}
