/**
 * Applies partial changes to deployments. Preparing a change queries the endpoint, which takes time. If the deployment
 * changes in the meantime, the change is retried from the new state.
 */

import type { DeploymentRow } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

/** The maximum number of attempts if concurrent changes keep winning. */
const ATTEMPTS_MAX = 4;

type Row = Readonly<DeploymentRow>;

export class DeploymentPatcher {
  #last: Promise<unknown> = Promise.resolve();

  /**
   * `prepare` computes a change to the row that `read` returns, and returns a function that proposes the change. That
   * function is called only if the row is unchanged, and while no other deployment change is in flight.
   */
  async change<Of extends Row | undefined, T>(
    read: () => Of,
    prepare: (row: Of) => Promise<() => Promise<T>>,
  ): Promise<T> {
    let url = "";
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const row = read();
      url = row?.url ?? url;
      const propose = await prepare(row);
      const made = await this.exclusively(async () =>
        isSame(row, read()) ? { result: await propose() } : undefined,
      );
      if (made !== undefined) return made.result;
    }
    throw new HoldfastError("deployment-contended", { url });
  }

  /** Runs one change at a time, because a proposed record may not be applied immediately. */
  exclusively<T>(run: () => Promise<T>): Promise<T> {
    const done = this.#last.then(run);
    this.#last = done.catch(() => undefined);
    return done;
  }
}

/** Returns true if the rows agree on the fields that a partial change may copy from the old row. */
function isSame(before: Row | undefined, now: Row | undefined): boolean {
  const textOf = (row?: Row) =>
    row && JSON.stringify([row.id, row.url, row.headers, row.metadata, row.manifest]);
  return before === now || textOf(before) === textOf(now);
}
