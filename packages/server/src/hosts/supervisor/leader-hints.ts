/**
 * Checks what other servers say about the leader of a partition. The partition's process normally reads the leader from the log.
 * While that process is frozen, down or absent, the supervisor reads the log instead. A hint only triggers that read, because its sender
 * may be running on a copy of the log.
 */

import { decodeLogEntry, type SharedLogStore } from "@holdfast/storage/shared";

import type { Clock } from "../../base/index.ts";
import { leaderAfterEntry, type LeaderHint, type PartitionLeader } from "../../cluster/index.ts";

/** The time in which a healthy process reports a new leader, which saves a connection to the log, in ms. */
const DELAY_MS = 300;
/** The delay before the same unconfirmed hints are checked again, in ms. */
const RETRY_MS = 1_000;

export type LeaderHintsOptions = {
  readonly clock: Clock;
  readonly openLog: () => Promise<SharedLogStore>;
  readonly knownEpoch: () => number;
  readonly onConfirmed: (leader: PartitionLeader) => void;
};

export class LeaderHintVerifier {
  readonly #options: LeaderHintsOptions;
  #isChecking = false;
  /** The hints that `checkNow` is checking, or has checked recently. */
  readonly #recent = new Set<string>();

  constructor(options: LeaderHintsOptions) {
    this.#options = options;
  }

  /** Never rejects. A hint may be dropped, because the other servers repeat it every second. */
  async check({ leader, epoch }: PartitionLeader): Promise<void> {
    if (this.#isChecking || leader === undefined) return;
    this.#isChecking = true;
    await new Promise<void>((resolve) => void this.#options.clock.after(DELAY_MS, resolve));
    await this.checkNow([{ name: leader.name, epoch }]);
    this.#isChecking = false;
  }

  /** Checks hints without waiting for the partition's process. Never rejects. */
  async checkNow(hints: readonly LeaderHint[]): Promise<void> {
    const { clock, knownEpoch } = this.#options;
    for (const hint of hints) {
      const key = `${hint.epoch} ${hint.name}`;
      if (hint.epoch <= knownEpoch() || this.#recent.has(key)) continue;
      this.#recent.add(key);
      await this.#verify(hint);
      clock.after(RETRY_MS, () => void this.#recent.delete(key));
    }
  }

  async #verify({ name, epoch }: LeaderHint): Promise<void> {
    const { openLog, knownEpoch, onConfirmed } = this.#options;
    try {
      await using opened = new AsyncDisposableStack();
      const entries = opened.adopt(await openLog(), (each) => each.close());
      const stored = (await entries.read((await entries.range()).last)).at(-1);
      const entry = stored && decodeLogEntry(stored.bytes, stored.position);
      const leader = entry?.epoch === epoch ? leaderAfterEntry(entry) : undefined;
      if (leader?.name === name && epoch > knownEpoch()) onConfirmed({ leader, epoch });
    } catch {
      // The hint stays unconfirmed. The partitions' processes report an unreachable or damaged log.
    }
  }
}
