import { rmSync } from "node:fs";
import { DatabaseSync, type StatementSync } from "node:sqlite";

import { errorSummary } from "../model/error-messages.ts";
import {
  addTrafficCounts,
  emptyTrafficCounts,
  TRAFFIC_SAMPLE_MS,
  type TrafficCounts,
  type TrafficSample,
} from "../model/traffic-counts.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** The stored interval lengths, shortest first, and how long each is kept. An environment has at most about 2,200 rows. */
export const TRAFFIC_RESOLUTIONS: readonly { readonly stepMs: number; readonly keepMs: number }[] = [
  { stepMs: TRAFFIC_SAMPLE_MS, keepMs: 2 * HOUR_MS },
  { stepMs: MINUTE_MS, keepMs: 7 * HOUR_MS },
  { stepMs: 5 * MINUTE_MS, keepMs: 26 * HOUR_MS },
  { stepMs: HOUR_MS, keepMs: 31 * 24 * HOUR_MS },
];

const IN_MEMORY = ":memory:";
/** SQLITE_CORRUPT and SQLITE_NOTADB. */
const DAMAGED = new Set([11, 26]);
const PRIMARY_CODE = 0xff;

const SCHEMA = `
  PRAGMA fullfsync = ON;
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = NORMAL;
  CREATE TABLE IF NOT EXISTS traffic (
    environment TEXT NOT NULL,
    step INTEGER NOT NULL,
    at INTEGER NOT NULL,
    counts TEXT NOT NULL,
    PRIMARY KEY (environment, step, at)
  ) WITHOUT ROWID`;
const STATEMENTS = {
  read: "SELECT at, counts FROM traffic WHERE environment = ? AND step = ? AND at >= ? AND at < ? ORDER BY at",
  write: "INSERT OR REPLACE INTO traffic VALUES (?, ?, ?, ?)",
  expire: "DELETE FROM traffic WHERE environment = ? AND step = ? AND at < ?",
  next: "SELECT environment FROM traffic WHERE environment > ? ORDER BY environment LIMIT 1",
} as const;

type Connection = { readonly database: DatabaseSync } & Readonly<
  Record<keyof typeof STATEMENTS, StatementSync>
>;

/**
 * The request counts of all environments, in a SQLite file of their own. The history is expendable, so no method throws. A
 * damaged file is replaced with an empty one. If the file cannot be opened, the history is kept in memory.
 */
export class TrafficHistory {
  readonly #onWarning: (message: string) => void;
  #path: string;
  #connection: Connection | undefined = undefined;
  /** True from a reported failure until the next successful write, so that a full disk causes only one warning. */
  #hasWarned = false;

  /** Without a path, the history is kept in memory. */
  constructor(path: string | undefined, onWarning: (message: string) => void) {
    this.#path = path ?? IN_MEMORY;
    this.#onWarning = onWarning;
  }

  /** Adds samples to every resolution that still keeps their time, in one transaction. */
  add(samples: readonly TrafficSample[], now: number): void {
    this.#use((connection) => {
      connection.database.exec("BEGIN");
      for (const { stepMs, keepMs } of TRAFFIC_RESOLUTIONS) {
        for (const sum of sumTrafficByInterval(samples, stepMs)) {
          const { environment, at } = sum;
          if (at < now - keepMs) continue;
          for (const stored of readRows(connection, environment, stepMs, at, at + 1))
            addTrafficCounts(sum, stored);
          const counts = [sum.requests, sum.clientErrors, sum.serverErrors, ...sum.latency];
          connection.write.run(environment, stepMs, at, JSON.stringify(counts));
        }
      }
      connection.database.exec("COMMIT");
      this.#hasWarned = false;
    });
  }

  /** Returns the intervals of one resolution that start in [from, to), oldest first. */
  read(environment: string, stepMs: number, from: number, to: number): readonly TrafficSample[] {
    return this.#use((connection) => readRows(connection, environment, stepMs, from, to)) ?? [];
  }

  /** Returns the next environment with a history, in the order of the IDs. Pass "" for the first one. */
  environmentAfter(environment: string): string | undefined {
    return this.#use(({ next }) => next.get(environment)?.["environment"] as string | undefined);
  }

  /** Deletes the intervals that are too old at `now`. Infinity deletes the environment's whole history. */
  expire(environment: string, now: number): void {
    this.#use(({ expire }) => {
      for (const { stepMs, keepMs } of TRAFFIC_RESOLUTIONS) expire.run(environment, stepMs, now - keepMs);
    });
  }

  close(): void {
    this.#connection?.database.close();
    this.#connection = undefined;
  }

  #use<Result>(work: (connection: Connection) => Result): Result | undefined {
    try {
      this.#connection ??= this.#open();
      return work(this.#connection);
    } catch (error) {
      this.#rollBack();
      if (isCorruption(error)) this.#discard(error);
      else if (!this.#hasWarned)
        this.#onWarning(`Some traffic history is lost, because ${this.#path} failed: ${errorSummary(error)}`);
      this.#hasWarned = true;
      return undefined;
    }
  }

  /** Keeps the connection if possible, because the file cannot be opened again while the disk is full. */
  #rollBack(): void {
    try {
      if (this.#connection?.database.isTransaction === true) this.#connection.database.exec("ROLLBACK");
    } catch {
      this.close(); // Closing also rolls back the transaction.
    }
  }

  #open(): Connection {
    try {
      return connect(this.#path);
    } catch (error) {
      if (isCorruption(error)) this.#discard(error);
      else this.#useMemory(error);
      return connect(this.#path);
    }
  }

  #discard(damage: unknown): void {
    this.close();
    try {
      for (const ending of ["-wal", "-shm", ""]) rmSync(`${this.#path}${ending}`, { force: true });
      this.#onWarning(
        `The traffic history was reset, because ${this.#path} is damaged: ${errorSummary(damage)}`,
      );
    } catch (error) {
      this.#useMemory(error);
    }
  }

  #useMemory(error: unknown): void {
    this.#onWarning(
      `New traffic history is kept only until Slipway stops, because ${this.#path} cannot be used: ${errorSummary(error)}`,
    );
    this.#path = IN_MEMORY;
  }
}

/** Adds up the samples of each environment in intervals of `stepMs`. The sums are in the order of their first sample. */
export function sumTrafficByInterval(
  samples: readonly TrafficSample[],
  stepMs: number,
): readonly TrafficSample[] {
  const sums = new Map<string, TrafficSample>();
  for (const sample of samples) {
    const { environment, isFallback } = sample;
    if (isFallback === true || sample.requests === 0) continue;
    const at = sample.at - (sample.at % stepMs);
    const key = `${environment} ${at}`;
    const sum = sums.get(key) ?? { environment, at, ...emptyTrafficCounts() };
    sums.set(key, sum);
    addTrafficCounts(sum, sample);
  }
  return [...sums.values()];
}

function connect(path: string): Connection {
  const database = new DatabaseSync(path);
  try {
    database.exec(SCHEMA);
    return {
      database,
      read: database.prepare(STATEMENTS.read),
      write: database.prepare(STATEMENTS.write),
      expire: database.prepare(STATEMENTS.expire),
      next: database.prepare(STATEMENTS.next),
    };
  } catch (error) {
    database.close();
    throw error;
  }
}

function readRows(
  { read }: Connection,
  environment: string,
  stepMs: number,
  from: number,
  to: number,
): readonly TrafficSample[] {
  return read
    .all(environment, stepMs, from, to)
    .map(({ at, counts }) => ({ environment, at: Number(at), ...parseCounts(String(counts)) }));
}

function parseCounts(text: string): TrafficCounts {
  const [requests = 0, clientErrors = 0, serverErrors = 0, ...latency] = JSON.parse(text) as number[];
  return { requests, clientErrors, serverErrors, latency };
}

/** SQLite has no checksums, so damage inside a row appears as invalid JSON. */
function isCorruption(error: unknown): boolean {
  const { errcode = 0 } = error as { readonly errcode?: number };
  return error instanceof SyntaxError || DAMAGED.has(errcode & PRIMARY_CODE);
}
