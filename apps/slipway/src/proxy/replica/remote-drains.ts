import type { Edge } from "../../model/interfaces/edge.ts";
import type { DrainRequest } from "../../runtimes/kubernetes/edge/admin-protocol.ts";

/** Runs the drains that Slipway has requested from a replica. */
export class RemoteDrains {
  readonly #edge: Pick<Edge, "whenDrained">;
  readonly #drains = new Map<string, { readonly cancel: AbortController; isDone: boolean }>();

  constructor(edge: Pick<Edge, "whenDrained">) {
    this.#edge = edge;
  }

  /** The IDs of the completed drains. */
  get completed(): readonly string[] {
    return [...this.#drains].flatMap(([id, { isDone }]) => (isDone ? [id] : []));
  }

  /** Starts the requested drains and cancels all others. `version` is the version of the routes in use. */
  follow(requests: readonly DrainRequest[], version: number): void {
    for (const [id, { cancel }] of this.#drains) {
      if (requests.some((request) => request.id === id)) continue;
      cancel.abort();
      this.#drains.delete(id);
    }
    for (const { id, deployment, options, version: required } of requests) {
      // With older routes, the replica would send more requests to the deployment after the drain.
      if (this.#drains.has(id) || version < required) continue;
      const drain = { cancel: new AbortController(), isDone: false };
      this.#drains.set(id, drain);
      this.#edge.whenDrained(deployment, drain.cancel.signal, options).then(
        () => (drain.isDone = true),
        () => undefined, // The drain was cancelled.
      );
    }
  }
}
