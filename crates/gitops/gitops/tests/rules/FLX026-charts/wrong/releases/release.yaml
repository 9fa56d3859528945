apiVersion: v1
kind: ConfigMap
metadata:
  name: releases
  namespace: default
