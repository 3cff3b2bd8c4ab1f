import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Runs a full garbage collection, and waits until the finalizers of the collected objects have run. */
export async function collectGarbage(): Promise<void> {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  // While a V8 flag differs, new threads and modules cannot use the compile cache.
  setFlagsFromString("--no-expose-gc");
  // A weak reference keeps its target alive until the end of the current task, and finalizers run in a later task.
  for (let round = 0; round < 3; round++) {
    await setImmediate();
    collect();
  }
  await setImmediate();
}
