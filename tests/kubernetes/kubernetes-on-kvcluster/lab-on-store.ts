/** Starts a store for an API server, and swaps programs of the local test Kubernetes (the lab). */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LAB_COMMAND } from "../../../scripts/lab.ts";
import { TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import { CertificateDirectory } from "../../integration/security/certificates.test-kit.ts";
import { labHome } from "../harness/lab.test-kit.ts";

/** A fixed directory, so that a run can clean up what an earlier run left behind. */
const home = join(tmpdir(), "kvcluster-lab");
/** The directories that the local test cluster writes to, so each run needs its own copies. */
const ownDirectories = ["bin", "run", "nodes", "disks"];

interface Store {
  readonly store: TestCluster;
  readonly caFile: string;
  /** The API server's storage flags, once the store is formed. */
  readonly etcdFlags: () => readonly string[];
}

/** A store that accepts the API server's client certificate. */
export async function createStore(): Promise<Store> {
  const files = await CertificateDirectory.make();
  const caFile = files.add("ca.pem", files.ca.cert);
  // The API server presents a certificate for this machine, with the common name 127.0.0.1.
  const policies = {
    policies: [
      {
        name: "kubernetes",
        match: { iss: "client-certificate", sub: "127.0.0.1" },
        grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
      },
    ],
  };
  const tls = { ...files.settings["tls"], identityCaFile: caFile } as Readonly<
    Record<"certificateFile" | "keyFile" | "identityCaFile", string>
  >;
  const store = new TestCluster({
    servesEtcd: true,
    ca: files.ca.cert,
    settings: {
      tls,
      auth: { policiesFile: files.add("policies.json", JSON.stringify(policies)) },
    },
  });

  const etcdFlags = (): readonly string[] => [
    `--etcd-servers=${store.nodes.map(({ etcdAddress }) => `https://${etcdAddress}`).join()}`,
    `--etcd-cafile=${caFile}`,
    `--etcd-certfile=${tls.certificateFile}`,
    `--etcd-keyfile=${tls.keyFile}`,
  ];
  return { store, caFile, etcdFlags };
}

/** Makes this process's lab run without etcd, and passes these flags to its API server. */
export function useLabOn(etcdFlags: readonly string[]): void {
  useLabWith({
    // Replace etcd with an idle process. Teardown finds it by the directory in its arguments.
    etcd: `exec tail -f ${home}/run/nodes`,
    etcdctl: "exit 0",
    // Replace the API server's first two arguments, which point it at the test cluster's etcd.
    "kube-apiserver": `exec "$original" ${etcdFlags.join(" ")} "\${@:3}"`,
  });
}

/** Makes the local test Kubernetes (the lab) run these scripts in place of its programs. */
export function useLabWith(scripts: Readonly<Record<string, string>>): void {
  const installed = labHome();
  assert.ok(existsSync(join(installed, "bin")), `no lab in ${installed}: run "make lab"`);
  assert.ok(!existsSync("/sys/class/net/kvlab0"), 'the lab is up: run "lab down"');
  Object.assign(process.env, { LAB_HOME: home, E2E_PROVIDER: "lab", E2E_KUBECONFIG: "" });
  takeLabDown();
  rmSync(home, { recursive: true, force: true });
  mkdirSync(join(home, "bin"), { recursive: true });
  const link = (name: string): void => symlinkSync(join(installed, name), join(home, name));
  for (const name of readdirSync(installed)) if (!ownDirectories.includes(name)) link(name);
  for (const name of readdirSync(join(installed, "bin"))) link(`bin/${name}`);
  for (const [name, script] of Object.entries(scripts)) {
    const text = `#!/bin/bash\noriginal=${installed}/bin/${name}\n${script}\n`;
    rmSync(join(home, "bin", name));
    writeFileSync(join(home, "bin", name), text, { mode: 0o755 });
  }
  process.once("exit", takeLabDown);
}

/** Makes sure that the local test cluster is shut down, however this process exits. */
export function takeLabDown(): void {
  spawnSync(LAB_COMMAND, ["down"], { stdio: "inherit" });
}
