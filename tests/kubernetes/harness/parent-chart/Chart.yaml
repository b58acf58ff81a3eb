apiVersion: v2
name: gateway
description: An application that brings its own store, and optionally the operator
version: 1.0.0
dependencies:
  - name: kvcluster
    version: ">=0.0.0-0"
    alias: etcd
    condition: etcd.enabled
  - name: kvcluster
    version: ">=0.0.0-0"
    alias: sessionStore
    condition: sessionStore.enabled
  - name: kvcluster-operator
    version: ">=0.0.0-0"
    alias: storeOperator
    condition: storeOperator.enabled
