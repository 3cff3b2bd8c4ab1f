/** A background process that runs alongside the web process and receives no traffic, such as a queue consumer or a scheduler. */
export interface AppWorker {
  /** Lower-case letters, digits, "-" and "_". */
  readonly name: string;
  readonly start: string;
  /** The number of instances in the whole environment. May be 0. */
  readonly count: number;
}

export const WORKER_NAME_PATTERN = /^[a-z0-9_-]{1,40}$/;

/** Returns the display name of an instance: "mail", "mail.2", "mail.3". */
export function workerLabel(name: string, index: number): string {
  return index === 0 ? name : `${name}.${index + 1}`;
}

/** Returns the name of a worker instance's log. It shares a namespace with "build" and the region names. */
export function workerLogName(label: string): string {
  return `worker.${label}`;
}

export function workerInstanceIds(
  workers: readonly Pick<AppWorker, "name" | "count">[] = [],
): readonly string[] {
  return workers.flatMap(({ name, count }) =>
    Array.from({ length: count }, (_, index) => workerLabel(name, index)),
  );
}
