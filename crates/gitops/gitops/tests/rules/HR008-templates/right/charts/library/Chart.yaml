apiVersion: v2
name: library
version: 1.0.0
dependencies:
  - name: common
    version: 4.1.2
    repository: oci://registry.example
