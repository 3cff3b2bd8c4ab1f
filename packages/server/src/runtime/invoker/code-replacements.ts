/** Determines whether the code at a deployment's address may have changed since an invocation recorded its last command. */
import {
  IN_PROCESS_SCHEME,
  releaseHistory,
  deployedRelease,
  type JournalEntry,
  type Tables,
} from "@holdfast/engine";
import { isCommandType, type StartMessage } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";

export class CodeReplacements {
  readonly #tables: Tables;
  readonly #clock: EngineClock;
  readonly #startedAt: number;
  /**
   * The first attempt of each invocation that opened in the engine's first millisecond. A test clock can stand still across a
   * restart, so a timestamp from that millisecond does not identify the process.
   */
  readonly #firstAttempts = new Map<string, number>();

  constructor(tables: Tables, clock: EngineClock) {
    this.#tables = tables;
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  /** Call this for every attempt. */
  mayBeReplaced(start: StartMessage, journal: readonly JournalEntry[]): boolean {
    const { invocationId: id, attempt, deployment, service } = start;
    if (this.#clock.now() === this.#startedAt && !this.#firstAttempts.has(id))
      this.#firstAttempts.set(id, attempt);
    if (attempt === 1) return false;
    const code = this.#tables.deployments.get(deployment);
    const command = journal.findLast(({ type }) => isCommandType(type));
    if (code === undefined || command === undefined) return false;
    if (code.url.startsWith(IN_PROCESS_SCHEME)) {
      const firstAttempt = this.#firstAttempts.get(id) ?? Number.POSITIVE_INFINITY;
      if (command.at > this.#startedAt || firstAttempt <= Math.max(1, command.attempt)) return false;
      // Only a release name shows that the previous process ran the same code.
      if (code.manifest.release === undefined) return true;
    }
    const release = deployedRelease(releaseHistory(this.#tables, service), deployment);
    return release !== undefined && release.number > 1 && release.registeredAt >= command.at;
  }
}
