resources: ../../base
