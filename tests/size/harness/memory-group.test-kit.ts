/**
 * A control group with a memory limit, as a kubelet creates for a container. The limit includes
 * the page cache, so data that doesn't fit is read from the disk. Needs root.
 */
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Host } from "../../integration/harness/node.test-kit.ts";

const files = existsSync("/sys/fs/cgroup/cgroup.controllers")
  ? { root: "/sys/fs/cgroup", limit: "memory.max", events: "memory.events" }
  : { root: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes", events: "memory.oom_control" };

export class MemoryGroup implements Disposable {
  readonly #path = join(files.root, `kvcluster-test-${randomUUID()}`);

  constructor(limitBytes: number) {
    mkdirSync(this.#path);
    writeFileSync(join(this.#path, files.limit), `${limitBytes}`);
  }

  /** A host for `ClusterOptions.hosts` that runs its processes in this control group. */
  get host(): Host {
    const enter = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', join(this.#path, "cgroup.procs")];
    return { enter, clientHost: "127.0.0.1", peerHost: "127.0.0.1" };
  }

  /** How many processes the kernel has killed for exceeding the limit. */
  get oomKills(): number {
    const events = readFileSync(join(this.#path, files.events), "utf8");
    return Number(/^oom_kill (\d+)$/m.exec(events)?.[1]);
  }

  /** Removes the control group. Its processes must have exited. */
  [Symbol.dispose](): void {
    rmdirSync(this.#path);
  }
}
