/**
 * Checks what other servers say about the leader of a partition. The partition's process normally reads the leader from the log.
 * While that process is frozen or down, the supervisor reads the log instead. A hint only triggers that read, because its sender
 * may be running on a copy of the log.
 */

import { decodeLogEntry, type SharedLogStore } from "@holdfast/storage/shared";

import type { Clock } from "../../base/index.ts";
import { leaderAfterEntry, type PartitionLeader } from "../../cluster/index.ts";

/** The time in which a healthy process reports a new leader, which saves a connection to the log, in ms. */
const DELAY_MS = 300;

export type LeaderHintsOptions = {
  readonly clock: Clock;
  readonly openLog: () => Promise<SharedLogStore>;
  readonly knownEpoch: () => number;
  readonly onConfirmed: (leader: PartitionLeader) => void;
};

export class LeaderHintVerifier {
  readonly #options: LeaderHintsOptions;
  #isChecking = false;

  constructor(options: LeaderHintsOptions) {
    this.#options = options;
  }

  /** Never rejects. A hint may be dropped, because the other servers repeat it every second. */
  async check({ leader: hinted, epoch }: PartitionLeader): Promise<void> {
    const { clock, openLog, knownEpoch, onConfirmed } = this.#options;
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await new Promise<void>((resolve) => void clock.after(DELAY_MS, resolve));
      if (epoch <= knownEpoch()) return;
      await using opened = new AsyncDisposableStack();
      const entries = opened.adopt(await openLog(), (each) => each.close());
      const stored = (await entries.read((await entries.range()).last)).at(-1);
      const entry = stored && decodeLogEntry(stored.bytes, stored.position);
      const leader = entry?.epoch === epoch ? leaderAfterEntry(entry) : undefined;
      if (leader !== undefined && leader.name === hinted?.name && epoch > knownEpoch())
        onConfirmed({ leader, epoch });
    } catch {
      // The hint stays unconfirmed. The partitions' processes report an unreachable or damaged log.
    } finally {
      this.#isChecking = false;
    }
  }
}
