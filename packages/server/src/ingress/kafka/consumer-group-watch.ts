/** Detects another installation that reads the topic with the same group, from its commits between those of this reader. */

import { randomBytes } from "node:crypto";

import { MINUTE } from "@holdfast/protocol";

import { readKafkaCommitMetadata } from "./commit-metadata.ts";
import type { OffsetCommit } from "./topic-client.ts";

/** An idle reader commits about every ten seconds, so this period includes several of its commits. */
const WINDOW_MS = MINUTE;

export class ConsumerGroupWatch {
  readonly readerId: string = randomBytes(8).toString("hex");
  #hasCommitted = false;
  /** `at` is in engine time. A single overwrite can be the last commit of a previous leader or reader. */
  #overwrite: { readonly by: string; readonly at: number; readonly isRepeated: boolean } | undefined;

  recordCommit(): void {
    this.#hasCommitted = true;
  }

  /** Call this with the group's offsets before each commit. */
  check(commits: readonly OffsetCommit[], now: number): void {
    const other = commits
      .map(readKafkaCommitMetadata)
      .find((mark) => mark !== undefined && mark.readerId !== this.readerId);
    if (other !== undefined && this.#hasCommitted) {
      const isRepeated = now - (this.#overwrite?.at ?? -Infinity) < WINDOW_MS;
      this.#overwrite = { by: other.subscriptionId, at: now, isRepeated };
    }
    this.#hasCommitted = false;
  }

  /** Returns the ID of the subscription that keeps overwriting this reader's commits. */
  otherSubscription(now: number): string | undefined {
    const { by, at = 0, isRepeated = false } = this.#overwrite ?? {};
    return isRepeated && now - at < WINDOW_MS ? by : undefined;
  }
}
