import { join } from "node:path";
import { setImmediate as nextTick } from "node:timers/promises";

import { environmentsWithProject, findDbRow } from "../database/queries.ts";
import { TRAFFIC_RESOLUTIONS, sumTrafficByInterval, TrafficHistory } from "../database/traffic-history.ts";
import type { ActivationKind } from "../model/activation.ts";
import { isInTokenScope, type ProjectScope } from "../model/token-scope.ts";
import {
  addTrafficCounts,
  emptyTrafficCounts,
  latencyPercentile,
  TRAFFIC_SAMPLE_MS,
  type TrafficCounts,
  type TrafficSample,
} from "../model/traffic-counts.ts";
import { CanaryRecorder } from "./canary-samples.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const RANGE_MS_MAX = 30 * DAY_MS;

/** The interval lengths that a response can have. The longest one covers any range with two intervals. */
const STEPS_MS: readonly number[] = [
  ...[10, 20, 30].map((seconds) => seconds * 1_000),
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 3, 6, 12].map((hours) => hours * HOUR_MS),
  ...[1, 2, 7, 30].map((days) => days * DAY_MS),
];
/** Canary rollouts get the samples more often than the history, so that a rollback is fast. */
const TAKE_MS = 1_000;
const COLLECT_MS = 5_000;
const PRUNE_MS = 60_000;
/** The number of samples that are merged, and that are stored, in one event-loop tick. */
const MERGED_MAX = 5_000;
const STORED_MAX = 50;
const SWITCHES_MAX = 200;
/** The length of the period before a release command with which a canary is compared. */
const BEFORE_RELEASE_MS = 600_000;

/** An interval with at least one request. */
export interface TrafficPoint {
  readonly at: number;
  readonly requests: number;
  readonly clientErrors: number;
  readonly serverErrors: number;
  /** Percentiles of the time to the response headers, in milliseconds, within 10%. */
  readonly p50: number;
  readonly p99: number;
}

/** A moment at which a deployment started to receive the environment's traffic. */
export interface TrafficSwitch {
  readonly at: number;
  readonly deployment: string;
  /** Absent if the deployment has been deleted. */
  readonly number?: number;
  readonly kind: ActivationKind;
}

export interface TrafficView extends TrafficRange {
  /** Oldest first. An interval without a point had no requests. */
  readonly points: readonly TrafficPoint[];
  /** The newest 200 switches in the range, oldest first. */
  readonly switches: readonly TrafficSwitch[];
  /** The latency percentiles of the whole range. Absent if there were no requests. */
  readonly overall?: Pick<TrafficPoint, "p50" | "p99">;
}

export interface TrafficOverview extends TrafficRange {
  readonly environments: readonly {
    readonly project: string;
    readonly environment: string;
    readonly points: readonly TrafficPoint[];
  }[];
}

type TrafficDeps = Pick<OperationDeps, "clock" | "database" | "desired" | "edge">;

/** A replica starts a new history in `work/`, because a file from an earlier term lacks the requests since then. */
export function openTrafficStats(
  deps: TrafficDeps,
  { dataDirectory, sharedLog }: { readonly dataDirectory: string; readonly sharedLog?: unknown },
  onWarning: (message: string) => void,
): TrafficStats {
  const isReplica = sharedLog !== undefined;
  const history = new TrafficHistory(join(dataDirectory, isReplica ? "work" : "", "traffic.db"), onWarning);
  return new TrafficStats(deps, history, isReplica ? deps.clock.now() : 0);
}

/** Moves the edge proxy's request counts into the history and the canary rollouts, and reads the history. */
export class TrafficStats {
  /** The requests that the edge proxies have reported since this process started. */
  readonly totals = { requests: 0, clientErrors: 0, serverErrors: 0 };
  readonly #deps: TrafficDeps;
  /** The time at which the history starts. Earlier traffic is unknown. */
  readonly #since: number;
  readonly #history: TrafficHistory;
  readonly #canaries: CanaryRecorder;
  /** The batches of samples that the history has not stored yet. */
  readonly #taken: (readonly TrafficSample[])[] = [];
  #timers: readonly NodeJS.Timeout[] = [];
  #collecting: Promise<void> = Promise.resolve();
  #isPruning = false;
  #isClosed = false;

  constructor(deps: TrafficDeps, history: TrafficHistory, since = 0) {
    this.#since = since;
    this.#deps = deps;
    this.#history = history;
    this.#canaries = new CanaryRecorder(deps, (environment, at) => this.#before(environment, at));
  }

  start(onWarning: (message: string) => void): void {
    const prune = (): void =>
      void this.prune().catch((error: unknown) => {
        if (!this.#isClosed) onWarning(`Could not delete old traffic history: ${String(error)}`);
      });
    const measure = (): void =>
      void this.measureCanaries().catch((error: unknown) => {
        if (!this.#isClosed) onWarning(`Could not store the request counts of a canary: ${String(error)}`);
      });
    this.#timers = [
      setInterval(measure, TAKE_MS).unref(),
      setInterval(() => void this.#collect(), COLLECT_MS).unref(),
      setInterval(prune, PRUNE_MS).unref(),
    ];
  }

  /** Stores the remaining counts. Call this after the edge proxy has been closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#timers) clearInterval(timer);
    await this.#collect();
    this.#history.close();
  }

  async of(environmentId: string, requested: RequestedRange): Promise<TrafficView> {
    const range = toTrafficRange(requested, this.#deps.clock.now(), this.#since);
    await this.#collect();
    const rows = await this.#deps.database.read
      .selectFrom("activation")
      .leftJoin("deployment", "deployment.id", "activation.toId")
      .select(["activation.at", "activation.toId as deployment", "deployment.number", "activation.kind"])
      .where("activation.environmentId", "=", environmentId)
      .where("activation.outcome", "=", "switch")
      .where("activation.at", ">=", range.from)
      .where("activation.at", "<=", range.to)
      .orderBy("activation.routeVersion", "desc")
      .limit(SWITCHES_MAX)
      .execute();
    const switches = rows
      .toReversed()
      .map(({ number, ...rest }) => (number === null ? rest : { ...rest, number }));
    const sums = this.#sums(environmentId, range);
    const total = emptyTrafficCounts();
    for (const sum of sums) addTrafficCounts(total, sum);
    const overall = total.requests === 0 ? {} : { overall: toPercentiles(total) };
    return { ...range, points: sums.map(toPoint), switches, ...overall };
  }

  /** Returns the traffic of every environment in the scope, ordered by project name. */
  async overview(scope: ProjectScope, requested: RequestedRange): Promise<TrafficOverview> {
    const range = toTrafficRange(requested, this.#deps.clock.now(), this.#since);
    await this.#collect();
    const rows = await environmentsWithProject(this.#deps.database.read)
      .select(["environment.id", "project.name as project", "environment.name as environment"])
      .orderBy("project.name")
      .orderBy("environment.createdAt")
      .execute();
    const environments: TrafficOverview["environments"][number][] = [];
    for (const { id, ...target } of rows.filter(({ project }) => isInTokenScope(scope, project))) {
      environments.push({ ...target, points: this.#sums(id, range).map(toPoint) });
      await nextTick();
    }
    return { ...range, environments };
  }

  /** Deletes expired intervals, and the whole history of environments that no longer exist. */
  async prune(): Promise<void> {
    if (this.#isPruning) return; // The database may be unavailable for longer than the interval.
    this.#isPruning = true;
    try {
      const { database, clock } = this.#deps;
      for (let id = this.#history.environmentAfter(""); id !== undefined;) {
        const row = await findDbRow(database.read, "environment", id, ["id"]);
        await nextTick();
        if (this.#isClosed) return;
        this.#history.expire(id, row === undefined ? Number.POSITIVE_INFINITY : clock.now());
        id = this.#history.environmentAfter(id);
      }
    } finally {
      this.#isPruning = false;
    }
  }

  /** Adds the counts that the edge proxy has reported to the running rollouts. */
  async measureCanaries(): Promise<void> {
    await this.#take();
    await this.#canaries.store(this.#since > 0);
  }

  /** Leaves out the interval that contains `at`, because it also has later requests. Returns null if they are unknown. */
  async #before(environmentId: string, at: number): Promise<TrafficCounts | null> {
    await this.#collect();
    const from = at - BEFORE_RELEASE_MS;
    const age = this.#deps.clock.now() - from;
    const stepMs = TRAFFIC_RESOLUTIONS.find(({ keepMs }) => age < keepMs)?.stepMs ?? TRAFFIC_SAMPLE_MS;
    const total = emptyTrafficCounts();
    for (const sum of this.#history.read(environmentId, stepMs, from - stepMs + 1, at - stepMs + 1))
      addTrafficCounts(total, sum);
    return total.requests === 0 && from < this.#since ? null : total;
  }

  async #take(): Promise<void> {
    const samples = this.#deps.edge.takeSamples();
    this.#taken.push(samples);
    for (let first = 0; first < samples.length; first += MERGED_MAX) {
      if (first > 0) await nextTick();
      this.#canaries.add(samples.slice(first, first + MERGED_MAX));
    }
  }

  /** Resolves when all counts that the edge proxy has reported are stored. Never rejects. */
  #collect(): Promise<void> {
    const { clock } = this.#deps;
    this.#collecting = this.#collecting.then(async () => {
      await this.#take();
      const samples = this.#taken.splice(0).flat();
      for (let first = 0; first < samples.length; first += MERGED_MAX) {
        const sums = sumTrafficByInterval(samples.slice(first, first + MERGED_MAX), TRAFFIC_SAMPLE_MS);
        for (const { requests, clientErrors, serverErrors } of sums) {
          this.totals.requests += requests;
          this.totals.clientErrors += clientErrors;
          this.totals.serverErrors += serverErrors;
        }
        for (let index = 0; index < sums.length; index += STORED_MAX) {
          this.#history.add(sums.slice(index, index + STORED_MAX), clock.now());
          await nextTick();
        }
      }
    });
    return this.#collecting;
  }

  #sums(environmentId: string, { from, to, stepMs }: TrafficRange): readonly TrafficSample[] {
    return sumTrafficByInterval(
      this.#history.read(environmentId, chooseResolution(stepMs).stepMs, from, to),
      stepMs,
    );
  }
}

function toPercentiles(counts: TrafficCounts): Pick<TrafficPoint, "p50" | "p99"> {
  return { p50: latencyPercentile(counts, 50), p99: latencyPercentile(counts, 99) };
}

function toPoint(sample: TrafficSample): TrafficPoint {
  const { at, requests, clientErrors, serverErrors } = sample;
  return { at, requests, clientErrors, serverErrors, ...toPercentiles(sample) };
}

interface RequestedRange {
  /** The length of a range that ends now, in milliseconds. Default: one hour. */
  readonly last?: number;
  readonly from?: number;
  /** Default: now. */
  readonly to?: number;
  /** The maximum number of intervals. At least 2. */
  readonly points: number;
}

/** Intervals start at `from + i * stepMs`. All times are in epoch milliseconds. */
interface TrafficRange {
  readonly from: number;
  /** The end of the data. It equals `now` if the last interval is unfinished. */
  readonly to: number;
  readonly now: number;
  readonly stepMs: number;
  /** The time at which the history starts. Present if the range was shortened, because earlier traffic is unknown. */
  readonly since?: number;
}

/** Widens the range to whole intervals of the shortest possible length, and limits it to the last 30 days. */
export function toTrafficRange(
  { last, points, ...input }: RequestedRange,
  now: number,
  since = 0,
): TrafficRange {
  if (last !== undefined && (input.from !== undefined || input.to !== undefined))
    throw new RefusedError("invalid", 'Specify either "last", or "from" and "to".');
  if (input.to !== undefined && (input.from === undefined || input.from >= input.to))
    throw new RefusedError("invalid", '"to" requires a "from" that is earlier.');
  const clamped = (time: number): number => Math.min(Math.max(time, now - RANGE_MS_MAX, since), now);
  const requestedStart = input.from ?? now - (last ?? HOUR_MS);
  const start = clamped(requestedStart);
  const end = clamped(input.to ?? now);
  const rangeWith = (stepMs: number): TrafficRange => ({
    from: Math.floor(start / stepMs) * stepMs,
    to: Math.min(Math.ceil(end / stepMs) * stepMs, now),
    now,
    stepMs,
    ...(since > Math.max(requestedStart, 0) && { since }),
  });
  const isPossible = ({ from, to, stepMs }: TrafficRange): boolean =>
    to - from <= points * stepMs && from >= now - chooseResolution(stepMs).keepMs;
  return STEPS_MS.map(rangeWith).find(isPossible) ?? rangeWith(RANGE_MS_MAX);
}

/** Returns the longest stored resolution that divides `stepMs`. */
function chooseResolution(stepMs: number): (typeof TRAFFIC_RESOLUTIONS)[number] {
  const resolution = TRAFFIC_RESOLUTIONS.findLast((each) => stepMs % each.stepMs === 0);
  if (resolution === undefined) throw new Error(`No stored resolution divides ${stepMs} ms.`);
  return resolution;
}
