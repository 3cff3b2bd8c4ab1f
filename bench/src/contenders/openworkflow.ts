/** OpenWorkflow on SQLite, the closest peer to an engine that needs no server. */
import { join } from "node:path";

import type { Contender } from "./contender.ts";
import { installPeers, PEERS, peerVersion } from "./peers.ts";

const EMBEDDED = join(PEERS, "openworkflow-embedded.mjs");

export const openworkflow: Contender = {
  name: "openworkflow",
  version: () => `${peerVersion("openworkflow")} on SQLite`,
  settings: [["concurrency: 200", "a worker runs one workflow at a time by default"]],
  scenarios: ["embedded"],
  lacks: new Map(),
  absence: async () => installPeers(),
  embedded: async (directory) => ({
    command: process.execPath,
    args: [EMBEDDED, join(directory, "data.db")],
    stop: async () => {},
  }),
  start: async () => {
    throw new Error("OpenWorkflow has no server");
  },
};
