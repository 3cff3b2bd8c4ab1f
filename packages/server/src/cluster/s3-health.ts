/**
 * Reports failures of the object store that holds the shared checkpoints. The checkpoint loop cannot report an outage promptly,
 * because one of its requests can be retried for many minutes.
 */

import { describeError } from "@holdfast/protocol";
import type { SharedFiles } from "@holdfast/storage/shared";

import type { Clock, ServerProblem } from "../base/index.ts";

/** The interval between listings, and the time after which a pending listing is reported, in ms. */
const PROBE_MS = 10_000;

type Failures = { list?: string | undefined; write?: string | undefined };

export class S3Health {
  /** The bucket's files. Their writes are observed, because a full or read-only bucket can still be listed. */
  readonly files: SharedFiles;
  readonly #clock: Clock;
  /** Replaced for each term, so that a late result of an earlier term has no effect. */
  #failures: Failures = {};

  constructor(clock: Clock, files: SharedFiles) {
    this.#clock = clock;
    this.files = {
      list: () => files.list(),
      read: (name) => files.read(name),
      remove: (name) => files.remove(name),
      write: (name, contents, bytes) => this.#observe("write", files.write(name, contents, bytes)),
    };
  }

  /** Probes the bucket for one term of a leader. The returned function ends the probes. */
  watch(): () => void {
    const failures: Failures = (this.#failures = {});
    const probe = async (): Promise<void> => {
      cancel = this.#clock.after(PROBE_MS, () => void (failures.list ??= "it does not respond"));
      await this.#observe("list", this.files.list()).catch(() => undefined);
      cancel();
      if (this.#failures === failures) cancel = this.#clock.after(PROBE_MS, () => void probe());
    };
    let cancel = this.#clock.after(PROBE_MS, () => void probe());
    return () => {
      this.#failures = {};
      cancel();
    };
  }

  problems(): readonly ServerProblem[] {
    const reason = this.#failures.list ?? this.#failures.write;
    if (reason === undefined) return [];
    const message =
      `The leader cannot use the object store in cluster.checkpoints: ${reason}. ` +
      "The shared log grows, and a server without local data may be unable to start. Check the object store and its credentials";
    return [{ code: "checkpoint-storage-unavailable", message }];
  }

  async #observe(operation: keyof Failures, request: Promise<unknown>): Promise<void> {
    const failures = this.#failures;
    try {
      await request;
      failures[operation] = undefined;
    } catch (error) {
      failures[operation] = describeError(error);
      throw error;
    }
  }
}
