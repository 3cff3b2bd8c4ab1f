/** Records the acknowledgements that clients received. All of them must remain valid after every fault. */

/** An invocation whose submission was acknowledged. */
export type Accepted = {
  readonly id: string;
  /** The call target, such as "flow/steps" or "counter/c1/add". */
  readonly path: string;
  /** The sending client. Each client sends sequentially, so its sends to a key are ordered. */
  readonly client: string;
};

export class Acknowledgements {
  /** The accepted invocations, in acknowledgement order. */
  readonly accepted: Accepted[] = [];
  /** The response body of each call, keyed by its path and idempotency key. */
  readonly answers = new Map<string, string>();
  /** The calls that got no response. Each was executed at most once. */
  readonly unanswered = new Set<string>();
  /** The values of resolved promises, keyed by workflow key. */
  readonly settled = new Map<string, string>();
  /** The number of requests that were rejected with an error status. */
  refused = 0;

  get count(): number {
    return this.accepted.length + this.answers.size + this.settled.size;
  }
}
