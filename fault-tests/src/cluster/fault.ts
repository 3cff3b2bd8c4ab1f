import type { Random } from "../workload/random.ts";

/** A temporary fault. */
export type Fault = {
  /** The label in the report, such as "a server was killed". */
  readonly name: string;
  readonly begin: () => Promise<void>;
  /** Reverts the fault. Returns true if the fault had an observable effect. */
  readonly end: () => Promise<boolean>;
};

/** A running system that stores the shared log. */
export type LogSystem = {
  readonly url: string;
  readonly chooseFault: (random: Random) => Fault;
};
