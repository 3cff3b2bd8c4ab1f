/** The markers that only the simulated world can observe, from outside the product. */
export const WORLD_MARKERS = [
  "log: the machine stopped inside a change of the disk",
  "log: a failed sync ended the process",
  "log: damage was found and stopped the start",
  "log: a torn tail was cut off",
  "log: batches that nothing vouched for were written again",
  "log: too little room to start",
  "store: a checkpoint was lost in a crash",
  "cluster: a replaced leader still told a handler something",
  "cluster: a server learned that it leads when another one did",
  "cluster: a server went on from a checkpoint of another one",
  "cluster: a failover lost the entry of a session that was ended",
  "cluster: a server noticed that the log had forgotten entries",
  "cluster: a leader that could not lead well gave way",
  "cluster: a server with another secret did not start",
] as const;

export type WorldMarker = (typeof WORLD_MARKERS)[number];
