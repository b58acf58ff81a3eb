# An application of the KVCluster `store` (kvcluster.yaml), without any secret: Kubernetes mounts a
# token of its service account, made for the audience NAMESPACE/NAME of that KVCluster, and renews it.
# In another namespace than `default` change the audience below. Beside the token is the certificate
# CA that the store's certificates are from (ConfigMap NAME-ca). Node reads it at its start.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: app
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 1
  selector:
    matchLabels:
      app: app
  template:
    metadata:
      labels:
        app: app
    spec:
      serviceAccountName: app
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: app
          image: docker.io/library/node:26-slim
          imagePullPolicy: IfNotPresent
          command: [node, --input-type=module, --eval]
          args:
            - |
              import { readFile } from "node:fs/promises";
              import { setTimeout } from "node:timers/promises";

              // curl -X PUT $STORE/v1/kv/app/greeting -H "Authorization: Bearer $(cat $TOKEN_FILE)" …
              const url = `${process.env.STORE}/v1/kv/app/greeting`;
              async function greet() {
                // Read each time: the token in the file is renewed long before it expires.
                const token = await readFile(process.env.TOKEN_FILE, "utf8");
                const headers = { authorization: `Bearer ${token}` };
                const body = `hello at ${new Date().toISOString()}`;
                const put = await fetch(url, { method: "PUT", headers, body });
                console.log("put", put.status, await put.text());
                const get = await fetch(url, { headers });
                console.log("get", get.status, await get.text());
              }
              for (;;) {
                await greet().catch((error) => console.error(error));
                await setTimeout(5_000);
              }
          env:
            - name: STORE
              value: https://store:5000
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/secrets/kvcluster/ca.crt
            - name: TOKEN_FILE
              value: /var/run/secrets/kvcluster/token
          volumeMounts:
            - name: token
              mountPath: /var/run/secrets/kvcluster
              readOnly: true
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 10m
              memory: 48Mi
            limits:
              memory: 128Mi
      volumes:
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  audience: default/store
                  expirationSeconds: 3600
                  path: token
              - configMap:
                  name: store-ca
