/** cert-manager issues the certificate of a cluster, and replaces it under load. Needs Go. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { fetchModule } from "../../conformance/go-tests.ts";
import { buildProgram } from "../../go-program.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { underLoad } from "../harness/under-load.test-kit.ts";
import { areRenewed } from "./renewals.test-kit.ts";

const MODULE = "github.com/cert-manager/cert-manager";
const VERSION = "v1.21.3";
const controllers = buildProgram(
  new URL("cert-manager.go", import.meta.url),
  `${MODULE} ${VERSION}`,
);
const stage = setStage("cert-manager");

test("cert-manager issues and replaces the certificate without a failed request", {
  timeout: 900_000,
}, async (t) => {
  const { kube, namespace } = stage();
  // Installs the CRDs after the operator has started, so it has to notice them at run time.
  const definitions = ["-f", join(fetchModule(MODULE, VERSION), "deploy/crds")];
  await kube.kubectl(["create", ...definitions]);
  t.after(() => kube.kubectl(["delete", ...definitions]));
  await kube.kubectl(["wait", "--for=condition=Established", ...definitions]);
  const running = spawn(controllers, [namespace], { stdio: ["ignore", "ignore", "inherit"] });
  t.after(() => running.kill());
  const object = (kind: string, name: string, spec: object) => ({
    ...{ apiVersion: "cert-manager.io/v1", kind, metadata: { name, namespace }, spec },
  });
  const root = { isCA: true, commonName: "root", secretName: "root", issuerRef: { name: "self" } };
  await kube.apply(
    object("Issuer", "self", { selfSigned: {} }),
    object("Certificate", "root", root),
    object("Issuer", "company", { ca: { secretName: "root" } }),
  );
  const store = stage().store("managed");
  const tls = { mode: "CertManager", issuerRef: { name: "company" }, certificateLifetime: "1h" };
  await store.create({ tls });
  assert.equal((await store.settles()).tls?.mode, "CertManager");
  const pods = await store.uids();
  const { failed, stats } = await underLoad(stage(), store, {
    isPlanned: true,
    act: () => areRenewed(store, () => store.change({ tls: { certificateLifetime: "2h" } })),
  });
  stage().measure(t, stats);
  assert.equal(failed, 0);
  assert.deepEqual(await store.uids(), pods, "no pod has restarted");
  await store.delete();
});
