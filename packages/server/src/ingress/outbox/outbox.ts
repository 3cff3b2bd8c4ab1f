/** Polls an outbox for rows while an engine is the leader, and reports the outbox's problems. */

import { describeError, formatDuration, type HealthInfo, redactUrlsInText } from "@holdfast/protocol";
import type { DatabasePasswordProvider } from "@holdfast/storage/shared";

import { type Clock, type MetricSample, toSample } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { OUTBOX_POLL_AGE_RPC } from "./cross-partition-rows.ts";
import { OutboxHistoryTable } from "./history-table.ts";
import { createOutboxConnection, type OutboxConnection, readOutboxAddress } from "./outbox-connection.ts";
import { OutboxConsumer } from "./outbox-consumer.ts";
import type { RejectedOutboxRows } from "./outbox-history.ts";
import { type OutboxCounts, OutboxTable, outboxErrorText, FULL_OUTBOX_ID_RANGE } from "./outbox-table.ts";
import type { OutboxRowLimits } from "./row-to-invocation.ts";

const NO_ROWS: OutboxCounts = { waiting: 0, refused: 0, final: 0, unclaimed: 0, oldestMs: 0 };

export type OutboxSettings = {
  readonly url: string;
  readonly password?: DatabasePasswordProvider | undefined;
  readonly table: string;
  /** The delay after a poll that found no rows. */
  readonly intervalMs: number;
  /** How long started rows stay in the history table. The restore window is the minimum. With 0, that table is not used. */
  readonly retentionMs?: number;
  readonly limits: OutboxRowLimits;
  readonly onWarning?: (message: string) => void;
  /** Called after every round. */
  readonly onProblems?: (problems: HealthInfo["problems"]) => void;
};

/** The interval between row counts and between retries of rejected rows. */
const REVIEW_MS = 5_000;
/** A waiting row is reported once another engine has held its claim for this long. */
const ABANDONED_MS = 60_000;
/** The minimum and maximum delay after a failure. The delay doubles with each failure. */
const [RETRY_MS_MIN, RETRY_MS_MAX] = [50, 5_000];
/** How long `close` waits for the current round. Any remaining work is finished after the next startup. */
const CLOSE_MS = 1_000;

/** Validates the settings on a server that is not the leader yet. Rejects with `config-invalid`, like `Outbox.open`. */
export async function checkOutboxConfig({
  url,
  table,
}: Pick<OutboxSettings, "url" | "table">): Promise<void> {
  await (await createOutboxConnection(readOutboxAddress(url, table))).close();
}

export class Outbox {
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #settings: OutboxSettings;
  readonly #connection: OutboxConnection;
  readonly #counter: OutboxRowCounter;
  #consumer: OutboxConsumer;
  #running: Promise<void> | undefined;
  /** The time at which polling started, in engine time. */
  #startedAt = Number.POSITIVE_INFINITY;
  #failing: { readonly since: number; readonly lastAt: number; readonly reason: string } | undefined;
  #isRecovered = false;
  #countAt = 0;
  #maintainHistoryAt = 0;
  #retryRejectedAt = 0;
  #wake: (() => void) | undefined;
  #isClosed = false;

  private constructor(engine: Engine, clock: Clock, settings: OutboxSettings, connection: OutboxConnection) {
    this.#engine = engine;
    this.#clock = clock;
    this.#settings = settings;
    this.#connection = connection;
    const address = readOutboxAddress(settings.url, settings.table);
    const table = new OutboxTable(connection, address);
    this.#consumer = new OutboxConsumer(engine, table, settings.limits);
    this.#counter = new OutboxRowCounter(table);
    engine.partitions?.serve(OUTBOX_POLL_AGE_RPC, () => engine.now() - this.#consumer.checkedUntil);
    engine.whenActive(() => {
      // The activation applies this process's restore window.
      const retentionMs = Math.max(settings.retentionMs ?? 0, engine.tables.settings.restoreWindowMs ?? 0);
      if (retentionMs > 0) {
        const history = { table: new OutboxHistoryTable(connection, address), retentionMs };
        this.#consumer = new OutboxConsumer(engine, table, settings.limits, history);
      }
      this.#startedAt = engine.now();
      this.#running = this.#run();
    });
  }

  /** Rejects with `config-invalid` if the address is invalid. An unreachable database is reported by `problems` instead. */
  static async open(engine: Engine, clock: Clock, settings: OutboxSettings): Promise<Outbox> {
    const connection = await createOutboxConnection(
      readOutboxAddress(settings.url, settings.table),
      settings.password,
    );
    if (connection.warning !== undefined) settings.onWarning?.(`outbox.url: ${connection.warning}`);
    return new Outbox(engine, clock, settings, connection);
  }

  async #run(): Promise<void> {
    let retryMs = RETRY_MS_MIN;
    while (!this.#isClosed) {
      const startedAt = this.#clock.elapsed();
      let waitMs = retryMs;
      try {
        const hasMore = await this.#round();
        this.#failing = undefined;
        retryMs = RETRY_MS_MIN;
        waitMs = hasMore ? 0 : this.#settings.intervalMs;
      } catch (error) {
        this.#isRecovered = false;
        const reason = redactUrlsInText(describeError(error));
        this.#failing = { since: this.#failing?.since ?? startedAt, lastAt: this.#clock.elapsed(), reason };
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
      }
      if (!this.#isClosed) this.#settings.onProblems?.(this.problems());
      await this.#wait(waitMs);
    }
  }

  async #round(): Promise<boolean> {
    if (!this.#isRecovered) await this.#consumer.recover();
    this.#isRecovered = true;
    const now = this.#clock.elapsed();
    // Take no rows while the engine is rejecting work. They stay in the table, and the engine reports its own problem.
    const takes = this.#engine.health().refusal === undefined;
    let hasMore = takes && (await this.#consumer.takeNew());
    if (takes && now >= this.#retryRejectedAt) {
      const next = await this.#consumer.retryRejected();
      if (next === "started") hasMore = true;
      if (next === "pause") this.#retryRejectedAt = now + REVIEW_MS;
    }
    if (takes && now >= this.#maintainHistoryAt && (await this.#consumer.history?.maintain()) !== true)
      this.#maintainHistoryAt = now + REVIEW_MS;
    this.#engine.releaseKeys(this.#consumer.checkedUntil);
    if (now >= this.#countAt && (await this.#counter.step()))
      this.#countAt = this.#clock.elapsed() + REVIEW_MS;
    return hasMore;
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) return resolve();
      if (ms === 0) return this.#clock.soon(resolve);
      const stop = this.#clock.after(ms, resolve);
      this.#wake = () => {
        stop();
        resolve();
      };
    });
  }

  problems(): HealthInfo["problems"] {
    const { table, intervalMs } = this.#settings;
    const failing = this.#failing;
    const abandoned = [...this.#counter.claims].find(
      ([claim, passes]) => passes > ABANDONED_MS / REVIEW_MS && !this.#consumer.claims.isOwn(claim),
    );
    return outboxProblems({
      table,
      failing: failing && { forMs: failing.lastAt - failing.since, reason: failing.reason },
      counts: this.#counter.counts,
      rejectedHistory: this.#consumer.history?.rejected,
      abandonedClaim: abandoned?.[0],
      heldMs: this.#engine.now() - Math.max(this.#startedAt, this.#consumer.checkedUntil) - 2 * intervalMs,
    });
  }

  measure(): MetricSample[] {
    const started = toSample("holdfast_outbox_started_total", this.#consumer.started);
    if (this.#counter.counts === undefined) return [started];
    const { waiting, refused, oldestMs } = this.#counter.counts;
    return [
      started,
      toSample("holdfast_outbox_rows", waiting, "waiting"),
      toSample("holdfast_outbox_rows", refused, "refused"),
      toSample("holdfast_outbox_oldest_seconds", oldestMs / 1_000),
    ];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wake?.();
    const late = Promise.withResolvers<void>();
    const timer = setTimeout(late.resolve, CLOSE_MS);
    await Promise.race([this.#running, late.promise]);
    clearTimeout(timer);
    await this.#connection.close();
  }
}

type OutboxState = {
  readonly table: string;
  readonly failing: { readonly forMs: number; readonly reason: string } | undefined;
  readonly counts: OutboxCounts | undefined;
  readonly rejectedHistory: RejectedOutboxRows | undefined;
  /** Another engine's claim whose rows have been waiting for a long time. */
  readonly abandonedClaim: string | undefined;
  /** How long idempotency keys have been kept beyond their retention, excluding the wait between polls. */
  readonly heldMs: number;
};

/**
 * A failure is reported only once it has lasted this long. Brief failures occur when a connection is closed or the SQLite
 * file is locked.
 */
const FAILING_MS_MIN = 2_000;
const HELD_MS_MIN = 5 * 60_000;
const HELD = "Idempotency keys and workflow runs do not expire";

/** Describes the problems of an outbox for `holdfast health` and the log. */
export function outboxProblems(state: OutboxState): HealthInfo["problems"] {
  const { table, failing, counts, abandonedClaim, heldMs } = state;
  const problems = [];
  if (failing !== undefined && failing.forMs >= FAILING_MS_MIN) {
    const lasted = formatDuration(Math.round(failing.forMs), 1);
    const message = `No rows could be taken from the outbox ${table} for ${lasted}: ${failing.reason}. The rows stay in the table and start once this is resolved. ${HELD} until then`;
    problems.push({ code: "outbox-unreachable", message });
  } else if (heldMs >= HELD_MS_MIN) {
    const behind = formatDuration(Math.round(heldMs), 1);
    const message = `${HELD} on time, because the check of the outbox ${table} for duplicates is ${behind} behind. Resolve its rejected rows, or wait until its backlog has started`;
    problems.push({ code: "outbox-retention-held", message });
  }
  if (counts !== undefined && counts.refused > 0)
    problems.push({ code: "outbox-rows-refused", message: rejectedMessage(table, counts) });
  if (abandonedClaim !== undefined) {
    const claim = outboxErrorText(abandonedClaim).replaceAll(/['\\]/g, "?");
    const message = `Rows of the outbox are claimed by another engine, which has not finished them for a minute. If that engine is gone, or its data was replaced or restored, release them. Rows that it had already started then start again: UPDATE ${table} SET claim = NULL WHERE claim = '${claim}'`;
    problems.push({ code: "outbox-rows-claimed", message });
  }
  if (state.rejectedHistory !== undefined) {
    const { count, firstId, reason } = state.rejectedHistory;
    const message = `${count === 1 ? "1 row" : `${count} rows`} of ${table}_history cannot be started after the restore. Register the missing handlers, or fix or delete the rows. The first row has the id ${firstId}: ${reason}`;
    problems.push({ code: "outbox-history-rejected", message });
  }
  return problems;
}

function rejectedMessage(table: string, { refused, final, unclaimed }: OutboxCounts): string {
  const finals = final === 0 ? "" : `, and ${final} of them will not be retried until you set error to NULL`;
  const sentences = [
    `${refused === 1 ? "1 row" : `${refused} rows`} of the outbox cannot be started${finals}`,
  ];
  if (unclaimed > 0)
    sentences.push(
      `This engine lacks the handler for ${unclaimed} of them: register the handler, correct its name, or leave them for another engine that has it`,
    );
  if (unclaimed < refused) sentences.push(`Fix or delete ${unclaimed === 0 ? "these" : "the other"} rows`);
  sentences.push(`To list their errors, run: SELECT id, handler, error FROM ${table} WHERE error <> ''`);
  return sentences.join(". ");
}

/** Counts the rows of an outbox one page at a time, so that no statement scans a large table. */
export class OutboxRowCounter {
  /** The result of the last complete pass. */
  counts: OutboxCounts | undefined;
  /** Claims on waiting rows in the last complete pass, each with the number of consecutive passes that found it. */
  claims: ReadonlyMap<string, number> = new Map();
  readonly #table: OutboxTable;
  #found: readonly string[] = [];
  #rest = FULL_OUTBOX_ID_RANGE;
  #sum = NO_ROWS;

  constructor(table: OutboxTable) {
    this.#table = table;
  }

  /** Counts the next page. Resolves with true if that completes a pass. */
  async step(): Promise<boolean> {
    const { until, end } = await this.#table.firstPage(this.#rest);
    const range = { after: this.#rest.after, until };
    const page = await this.#table.count(range);
    const found = [...this.#found, ...(page.waiting === 0 ? [] : await this.#table.waitingClaims(range))];
    const sum = {
      waiting: this.#sum.waiting + page.waiting,
      refused: this.#sum.refused + page.refused,
      final: this.#sum.final + page.final,
      unclaimed: this.#sum.unclaimed + page.unclaimed,
      oldestMs: Math.max(this.#sum.oldestMs, page.oldestMs),
    };
    const isLast = until === end;
    if (isLast) {
      this.counts = sum;
      this.claims = new Map(found.map((claim) => [claim, (this.claims.get(claim) ?? 0) + 1]));
    }
    this.#found = isLast ? [] : found;
    this.#sum = isLast ? NO_ROWS : sum;
    this.#rest = isLast ? FULL_OUTBOX_ID_RANGE : { after: until, until: end };
    return isLast;
  }
}
