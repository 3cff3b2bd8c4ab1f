/**
 * Markers are situations that must occur in a batch of runs ("sometimes" assertions). They are the rare event orderings that
 * the invariants are meant to check. A batch that never reaches a marker has not tested that situation, so it fails.
 */

import type { Tables } from "@holdfast/engine";

import type { AppliedRecord } from "./invariants/durable-state.ts";
import type { Monitor } from "./invariants/monitor.ts";
import type { EventOf, WorldEvent } from "./invariants/world-event.ts";
import { LOG_MARKERS, LogMarkers, type LogMarker } from "./markers-log.ts";
import { REMOTE_EVENT_MARKERS, REMOTE_SCHEDULE_MARKERS } from "./markers-partitions.ts";
import { COMMIT_MARKERS, RECORD_MARKERS } from "./markers-records.ts";
import type { VerbCoverage } from "./programs/coverage.ts";
import type { RunResult } from "./run.ts";
import { WORLD_MARKERS, type WorldMarker } from "./world/world-markers.ts";

const CLIENT_MARKERS = [
  "client: a retry resolved an unknown outcome",
  "client: rejected because of overload",
  "client: rejected because the disk is full",
  "client: a reused idempotency key returned the same invocation",
  "client: idempotency key reused for a different request",
  "client: workflow started twice",
  "client: received a failure as the outcome",
  "client: a response reported a callee as excluded from a restart",
  "handler: a step finished after a newer attempt had started",
  "handler: a step was interrupted and executed again",
  "run: no faults occurred",
  "run: the clock moved backward",
  "run: handlers crashed but the engine did not",
] as const;

/** If a record's timestamp is ahead of the machine's clock by more than this, the clock must have been set back. */
const AHEAD_MS = 1_000;

type Marker = WorldMarker | LogMarker | (typeof CLIENT_MARKERS)[number];

export const MARKERS: readonly string[] = [
  ...WORLD_MARKERS,
  ...LOG_MARKERS,
  ...Object.keys(RECORD_MARKERS),
  ...CLIENT_MARKERS,
];

const PREDICATES = Object.entries({
  ...RECORD_MARKERS,
  ...COMMIT_MARKERS,
  ...REMOTE_EVENT_MARKERS,
  ...REMOTE_SCHEDULE_MARKERS,
});

export class Markers implements Monitor {
  readonly ids: readonly string[] = [];
  readonly #counts: Map<string, number>;
  readonly #coverage: VerbCoverage;
  readonly #log: LogMarkers;
  readonly #tables: Tables;
  /** The newest attempt of each invocation that was sent to a handler. */
  readonly #attempts = new Map<string, number>();
  /** The steps that have started but not finished, by key. */
  readonly #started = new Map<string, number>();
  /** Submissions with an idempotency key, by operation. `#unknown` holds those whose outcome is unknown. */
  readonly #sent = new Map<number, string>();
  readonly #unknown = new Set<string>();
  #wentClockBack = false;
  #hasEngineDied = false;

  /** `tables` belongs to the state machine whose steps this monitor follows. All partitions add to the same `counts`. */
  constructor(coverage: VerbCoverage, tables: Tables, counts: Map<string, number>) {
    this.#counts = counts;
    this.#coverage = coverage;
    this.#log = new LogMarkers((marker) => this.#reach(marker));
    this.#tables = tables;
  }

  #reach(marker: Marker): void {
    this.#count(marker);
  }

  #count(marker: string): void {
    this.#counts.set(marker, (this.#counts.get(marker) ?? 0) + 1);
  }

  follow(step: AppliedRecord): void {
    for (const [marker, shows] of PREDICATES) if (shows(step, this.#tables)) this.#count(marker);
    for (const { entry } of step.appended) this.#coverage.noteMessage(entry.type);
  }

  /** `at` is the time on the machine's clock, which can jump. The engine's clock never goes backward. */
  observe(event: WorldEvent, at: number): void {
    this.#log.observe(event);
    switch (event.kind) {
      case "appended":
        if (event.records.some((record) => record.at > at + AHEAD_MS)) this.#wentClockBack = true;
        return;
      case "crashed":
        this.#hasEngineDied = true;
        return;
      case "attempt-started":
        this.#attempts.set(event.invocation, event.attempt);
        return;
      case "step-began":
        this.#stepBegan(event);
        return;
      case "step-ended":
        this.#started.delete(event.key);
        if (event.attempt < (this.#attempts.get(event.invocation) ?? 0))
          this.#reach("handler: a step finished after a newer attempt had started");
        return;
      case "client-sent":
        if (event.idempotencyKey !== undefined)
          this.#sent.set(event.operation, `${event.detail} ${event.idempotencyKey}`);
        return;
      case "client-told":
        this.#onResponse(event);
        return;
      default:
    }
  }

  #stepBegan({ key, attempt }: EventOf<"step-began">): void {
    const before = this.#started.get(key);
    if (before !== undefined && before < attempt)
      this.#reach("handler: a step was interrupted and executed again");
    this.#started.set(key, attempt);
  }

  #onResponse({ operation, outcome, status, body }: EventOf<"client-told">): void {
    const sent = this.#sent.get(operation);
    if (sent !== undefined && outcome === "unknown") this.#unknown.add(sent);
    else if (sent !== undefined && this.#unknown.delete(sent))
      this.#reach("client: a retry resolved an unknown outcome");
    if (outcome === "failed") this.#reach("client: received a failure as the outcome");
    if (body.includes("its upstream caller "))
      this.#reach("client: a response reported a callee as excluded from a restart");
    if (body.includes('"overloaded"')) this.#reach("client: rejected because of overload");
    if (body.includes('"disk-full"')) this.#reach("client: rejected because the disk is full");
    if (body.includes("PreviouslyAccepted"))
      this.#reach("client: a reused idempotency key returned the same invocation");
    if (status === 409 && body.includes("idempotency-conflict"))
      this.#reach("client: idempotency key reused for a different request");
    if (status === 409 && body.includes("workflow-already-started"))
      this.#reach("client: workflow started twice");
  }

  /** Records the markers that can be determined only for the run as a whole. */
  noteRun({ struck, seen }: Pick<RunResult, "struck" | "seen">): void {
    for (const marker of seen) this.#reach(marker);
    if (struck.size === 0) this.#reach("run: no faults occurred");
    if (this.#wentClockBack) this.#reach("run: the clock moved backward");
    if (struck.has("handlers-crash") && !this.#hasEngineDied)
      this.#reach("run: handlers crashed but the engine did not");
  }
}
