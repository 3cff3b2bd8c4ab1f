/** The stored state of the backlog. See `dispatch/backlog.ts`. It is stored as JSON, so field names must not change. */

/** One row for the partition. Its size depends on the number of handlers with a backlog, not on the number of invocations. */
export type DispatchBacklogRow = {
  /** The number of invocations with the status "running". */
  running: number;
  /** The key of the timer for the next slice, or "" if there is none. */
  timer: string;
  /** The non-empty queues, in round-robin order. */
  readonly queues: BacklogQueue[];
  /** The deployments that have recently rejected attempts. */
  readonly breakers: CircuitBreaker[];
};

/** A FIFO queue in the inbox table. It has the sequence numbers head <= n < tail, with gaps for invocations that left early. */
export type BacklogQueue = {
  /** Unique among the existing queues. */
  readonly id: number;
  /** "" if no deployment serves the handler. */
  readonly deployment: string;
  readonly service: string;
  readonly handler: string;
  /** A hash of the scope, or 0 for invocations without a scope. */
  readonly shard: number;
  /** True if the invocations were not pinned before they were queued, so they can still start on a newer deployment. */
  readonly isNew: boolean;
  /** Set if the invocations have had attempts, but can still start on a newer deployment. See `dispatch/undelivered-attempts.ts`. */
  readonly isUnreached?: true;
  /** True if the invocations hold concurrency slots. */
  readonly hasSlots: boolean;
  head: number;
  tail: number;
  length: number;
};

export type BacklogPosition = readonly [queue: number, seq: number];

/** The circuit breaker of a deployment. See `deployments/circuit-breaker.ts`. */
export type CircuitBreaker = {
  readonly deployment: string;
  /** Until the breaker trips, the invocations that the deployment has rejected since it last finished an attempt. */
  readonly rejectedIds: string[];
  /** Set once the breaker has tripped. */
  throttle?: DeploymentThrottle;
};

/** Limits the attempts that start on a deployment in each interval. */
export type DeploymentThrottle = {
  /** True if the deployment is unreachable, and false if it is full or recovering. */
  isDown: boolean;
  /** The message of the last rejection. */
  message: string;
  /** The key of the timer that ends the interval. */
  timer: string;
  intervalMs: number;
  /** The number of attempts that can still start in this interval. */
  credit: number;
  /** The numbers of attempts that were started and rejected in this interval. */
  started: number;
  rejected: number;
  /** What this interval has shown about the deployment. One response outweighs any number of failed connections. */
  evidence: "none" | "unreachable" | "reachable";
};
