# An image with curl.
image: localhost/kvcluster/node

etcd:
  enabled: true
  spec:
    etcd: { enabled: true }
    auth:
      users:
        - name: gateway
      policies:
        - name: gateway
          users: [gateway]
          grants:
            - { prefix: /gateway/, verbs: [read, write] }

sessionStore:
  enabled: false

storeOperator:
  enabled: false
  watchOwnNamespace: true
  crds: { create: false }
