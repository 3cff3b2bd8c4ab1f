/** The markers that only the simulated world can observe, from outside the product. */
export const WORLD_MARKERS = [
  "log: the machine stopped during a disk operation",
  "log: a failed sync terminated the process",
  "log: corruption was detected and prevented startup",
  "log: a torn tail was truncated",
  "log: batches not proven durable were rewritten",
  "log: not enough disk space to start",
  "store: a checkpoint was lost in a crash",
  "handler: a replay check returned a verdict",
  "cluster: a replaced leader sent a message to a handler",
  "cluster: a server started to lead after it had been replaced",
  "cluster: a server resumed from another server's checkpoint",
  "cluster: a failover lost the entry of a terminated session",
  "cluster: a server detected that the log had lost entries",
  "cluster: an unhealthy leader handed over leadership",
  "cluster: a server with a different secret did not start",
] as const;

export type WorldMarker = (typeof WORLD_MARKERS)[number];
