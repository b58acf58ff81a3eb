/** The lab with other programs in two places: no etcd, and an API server that asks our store. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { labHome } from "../harness/lab.test-kit.ts";

/** Always the same place: a run takes down what one before it has left. */
const home = join(tmpdir(), "kvcluster-lab");
/** What a running lab writes. The rest is shared with the lab that is installed. */
const ownDirectories = ["bin", "run", "nodes", "disks"];

export interface EtcdFlags {
  readonly servers: readonly string[];
  readonly caFile: string;
  readonly certificateFile: string;
  readonly keyFile: string;
}

/** From now on, the lab of this process is one whose API server asks this store. */
export function useLabOn(lab: string, etcd: EtcdFlags): void {
  const installed = labHome();
  assert.ok(existsSync(join(installed, "bin")), `no lab in ${installed}: run "lab install"`);
  assert.ok(!existsSync("/sys/class/net/kvlab0"), 'the lab is up: run "lab down"');
  Object.assign(process.env, { LAB: lab, LAB_HOME: home, E2E_PROVIDER: "lab", E2E_KUBECONFIG: "" });
  takeLabDown(lab);
  rmSync(home, { recursive: true, force: true });
  mkdirSync(join(home, "bin"), { recursive: true });
  const link = (name: string): void => symlinkSync(join(installed, name), join(home, name));
  for (const name of readdirSync(installed)) if (!ownDirectories.includes(name)) link(name);
  for (const name of readdirSync(join(installed, "bin"))) link(`bin/${name}`);
  const replace = (name: string, script: string): void => {
    rmSync(join(home, "bin", name));
    writeFileSync(join(home, "bin", name), `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  };
  // The lab ends what names its directory.
  replace("etcd", `exec tail -f ${home}/run/nodes`);
  replace("etcdctl", "exit 0");
  const flags = [
    `--etcd-servers ${etcd.servers.join()}`,
    `--etcd-cafile ${etcd.caFile}`,
    `--etcd-certfile ${etcd.certificateFile}`,
    `--etcd-keyfile ${etcd.keyFile}`,
  ];
  // The first two are the lab's own `--etcd-servers`.
  const rest = `"\${@:3}"`;
  replace("kube-apiserver", `exec ${installed}/bin/kube-apiserver ${flags.join(" ")} ${rest}`);
  process.once("exit", () => takeLabDown(lab));
}

/** However this process ends, nothing of the lab is left. */
export function takeLabDown(lab: string): void {
  spawnSync(lab, ["down"], { stdio: "inherit" });
}
