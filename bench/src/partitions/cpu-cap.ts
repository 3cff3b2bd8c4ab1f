/** Limits the CPU time of processes with a cgroup. Supports cgroup v1 and v2, and needs permission to create a cgroup. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const [V1, V2] = ["/sys/fs/cgroup/cpu", "/sys/fs/cgroup"];
const PERIOD_MICROS = 100_000;

/** Caps the processes together at a fraction of a core, until the result is disposed. */
export function capCpu(pids: readonly number[], cores: number): Disposable {
  const isV1 = existsSync(join(V1, "cpu.cfs_quota_us"));
  const root = isV1 ? V1 : V2;
  const group = join(root, `holdfast-bench-${pids[0]}`);
  const quota = Math.round(cores * PERIOD_MICROS);
  mkdirSync(group);
  if (isV1) writeFileSync(join(group, "cpu.cfs_quota_us"), String(quota));
  else writeFileSync(join(group, "cpu.max"), `${quota} ${PERIOD_MICROS}`);
  for (const pid of pids) writeFileSync(join(group, "cgroup.procs"), String(pid));
  return {
    [Symbol.dispose]() {
      for (const pid of readFileSync(join(group, "cgroup.procs"), "utf8").split("\n").filter(Boolean))
        writeFileSync(join(root, "cgroup.procs"), pid);
      rmdirSync(group);
    },
  };
}
