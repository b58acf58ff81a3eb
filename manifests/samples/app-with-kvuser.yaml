# An application in its own namespace. The KVCluster `store` in `default` must allow that namespace:
#   spec.auth.userNamespaces: [{ name: shop, prefix: shop/ }]
apiVersion: kvcluster.io/v1alpha1
kind: KVUser
metadata:
  name: app
spec:
  cluster: { name: store, namespace: default }
  quota: { keys: 1000 }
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
      terminationGracePeriodSeconds: 1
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

              const read = (key) => readFile(`/var/run/secrets/kvcluster/${key}`, "utf8");
              const store = await read("endpoint");
              let token = "none";
              async function logIn() {
                // Read at each login: a rotation replaces the file.
                const [name, password] = await Promise.all(["username", "password"].map(read));
                const headers = { "content-type": "application/json" };
                const body = JSON.stringify({ name, password });
                const response = await fetch(`${store}/v1/login`, { method: "POST", headers, body });
                ({ token } = await response.json());
              }
              function put() {
                const headers = { authorization: `Bearer ${token}` };
                return fetch(`${store}/v1/kv/greeting`, { method: "PUT", headers, body: "hello" });
              }
              async function greet() {
                let response = await put();
                if (response.status === 401) response = await logIn().then(put);
                console.log("put", response.status, await response.text());
              }
              for (;;) {
                await greet().catch((error) => console.error(error));
                await setTimeout(1_000);
              }
          env:
            - name: NODE_EXTRA_CA_CERTS
              value: /var/run/secrets/kvcluster/ca.crt
          volumeMounts:
            - name: access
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
        - name: access
          secret:
            secretName: app-kvuser
