/** Limits processes to a share of a core each, as Kubernetes does. It needs Linux and root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const PERIOD_MICROS = 20_000;
const isVersion1 = existsSync("/sys/fs/cgroup/cpu/cpu.cfs_quota_us");
const root = isVersion1 ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup";

/** Limits a process's CPU time until the result is disposed of. */
export function limitCpu(pid: number, cores: number): Disposable {
  const entry = isVersion1 ? /^\d+:cpu(?:,cpuacct)?:(.*)$/m : /^0::(.*)$/m;
  const home = join(root, entry.exec(readFileSync(`/proc/${pid}/cgroup`, "utf8"))?.[1] ?? "");
  const group = join(root, `kvcluster-bench-${pid}`);
  const quota = Math.round(cores * PERIOD_MICROS);
  const limits = isVersion1
    ? { "cpu.cfs_period_us": PERIOD_MICROS, "cpu.cfs_quota_us": quota }
    : { "cpu.max": `${quota} ${PERIOD_MICROS}` };
  mkdirSync(group);
  for (const [file, value] of Object.entries({ ...limits, "cgroup.procs": pid })) {
    writeFileSync(join(group, file), `${value}`);
  }
  return {
    [Symbol.dispose]: () => {
      if (existsSync(`/proc/${pid}`)) writeFileSync(join(home, "cgroup.procs"), `${pid}`);
      rmdirSync(group);
    },
  };
}
