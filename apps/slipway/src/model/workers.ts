/** A program beside the web process that gets no visitors: it works off a queue, or keeps a clock. */
export interface Worker {
  /** Lower-case letters, digits, "-" and "_". */
  readonly name: string;
  readonly start: string;
  /** Number of its instances in the whole environment. It may be 0. */
  readonly count: number;
}

export const WORKER_NAME = /^[a-z0-9_-]{1,40}$/;

/** An instance as people name it: "mail", "mail.2", "mail.3". */
export function workerLabel(name: string, index: number): string {
  return index === 0 ? name : `${name}.${index + 1}`;
}

/** Name of an instance's log, beside "build" and the names of regions. */
export function workerLog(label: string): string {
  return `worker.${label}`;
}

/** The labels of all instances that are to run. */
export function labelsOf(workers: readonly Pick<Worker, "name" | "count">[] = []): readonly string[] {
  return workers.flatMap(({ name, count }) =>
    Array.from({ length: count }, (_, index) => workerLabel(name, index)),
  );
}
