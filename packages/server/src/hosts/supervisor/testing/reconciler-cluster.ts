import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { partitionDirectory } from "@holdfast/storage/data-directory";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../../storage/src/testing/memory-entry-store.ts";
import { systemClock } from "../../../base/clock.ts";
import { Membership } from "../../../cluster/membership.ts";
import { recordRemoval } from "../../../cluster/server-removal.ts";
import { CopyReconciler } from "../copy-reconciler.ts";

export const PARTITIONS = 6;
export const REPLACE_S = 60;

/** Real reconcilers, membership and directories, with a manual clock and without processes. */
export function createCluster(t, memory = new EntryMemory()) {
  const root = temporaryDirectory(t);
  const servers = new Map();
  const events: string[] = [];
  const warnings: string[] = [];
  let [now, removing] = [0, 0];
  const pathOf = (name, number) => partitionDirectory(join(root, name), 0, number);
  const start = async (name, { replicas = 2, status = "current" } = {}) => {
    // No two servers have the same time.
    const offset = 1e9 * servers.size;
    const clock = { elapsed: () => now + offset };
    const partitions = Array.from({ length: PARTITIONS }, (_, number) => ({
      number,
      status,
      isHeld: false,
      isReady: true,
      leader: { leader: { name: `leader of ${name}` }, epoch: 1 },
      add() {
        this.isHeld = true;
        mkdirSync(pathOf(name, number), { recursive: true });
      },
      release() {
        this.isHeld = false;
        removing++;
      },
      setDraining(value) {
        this.isDraining = value;
      },
    }));
    const store = new MemoryEntryStore(memory);
    const membership = new Membership({
      clock,
      store,
      name,
      cluster: "id",
      partitions: PARTITIONS,
      replaceMs: REPLACE_S * 1_000,
    });
    const write = (_level, kind) => {
      events.push(kind);
      if (kind === "copy-removed") removing--;
    };
    const reconciler = new CopyReconciler({
      clock,
      name,
      replicas,
      membership,
      partitions,
      data: join(root, name),
      log: { write, warn: (message) => warnings.push(message) },
      onSync() {},
    });
    for (const each of await reconciler.join()) each.add();
    servers.set(name, { reconciler, membership, partitions });
    return servers.get(name);
  };
  const run = async (seconds) => {
    for (let left = seconds; left > 0; left--) {
      now += 1_000;
      for (const { reconciler } of servers.values()) await reconciler.step();
      if (removing > 0) await until(() => removing === 0, "the removals", { pauseMs: 1 });
    }
  };
  const settle = async (names) => {
    for (const name of names) await start(name);
    await run(10);
    events.length = 0;
  };
  const holdersOf = (number) =>
    [...servers.keys()].filter((name) => servers.get(name).partitions[number].isHeld);
  const copies = () => Array.from({ length: PARTITIONS }, (_, number) => holdersOf(number).length).join("");
  const remove = (name, isLeaving = true, audit = async () => {}) => {
    const openMembershipLog = async () => new MemoryEntryStore(memory);
    return recordRemoval({ clock: systemClock, own: "a", openMembershipLog }, { name, isLeaving, audit });
  };
  const heldBy = (name) => servers.get(name).partitions.filter(({ isHeld }) => isHeld).length;
  return { memory, servers, events, warnings, pathOf, start, run, settle, holdersOf, copies, remove, heldBy };
}
