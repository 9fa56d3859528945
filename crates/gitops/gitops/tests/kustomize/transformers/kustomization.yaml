resources: [../vars/objects.yaml]
transformers:
  - all.yaml
  - |-
    apiVersion: builtin
    kind: NamespaceTransformer
    metadata: {name: a, namespace: media}
    unsetOnly: true
    setRoleBindingSubjects: allServiceAccounts
