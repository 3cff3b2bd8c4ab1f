/** Opens the session of an attempt and sends its journal. Long journals share a budget for each tick. */

import {
  isUnsupportedFailureHandler,
  withListItems,
  addAttemptProgress,
  addSchemaInfo,
  type Invocation,
  type JournalEntry,
  type StartAttemptEffect,
  type Tables,
} from "@holdfast/engine";
import { usesStrictCancellation, MessageType } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import { AttemptTraces } from "../tracing/attempt-traces.ts";
import type { InvocationTracer } from "../tracing/invocation-tracer.ts";
import { TraceContexts } from "../tracing/trace-contexts.ts";
import type { AttemptSession } from "./attempt-session.ts";
import { CodeReplacements } from "./code-replacements.ts";
import { JOURNAL_SLICE_COST, journalCost, JournalLoadingSession } from "./journal-loading-session.ts";
import { TickQueue } from "./tick-queue.ts";
import {
  unsendableSession,
  type Session,
  type SessionListener,
  type WhenLeading,
  type Transport,
} from "./transport.ts";

const JOURNAL_SLICES_PER_TICK = 4;

export type SessionOpenerOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly tracer: InvocationTracer | undefined;
  readonly requestTick: () => void;
  readonly whenLeading: WhenLeading;
};

export class SessionOpener {
  readonly #options: SessionOpenerOptions;
  readonly #loading: TickQueue<readonly [AttemptSession, JournalLoadingSession]>;
  readonly #traces: TraceContexts;
  readonly #attemptTraces: AttemptTraces;
  readonly #replacements: CodeReplacements;

  constructor(options: SessionOpenerOptions) {
    this.#options = options;
    const journalBudget = JOURNAL_SLICES_PER_TICK * JOURNAL_SLICE_COST;
    this.#loading = new TickQueue(journalBudget, (item) => this.#loadSlice(...item), options.requestTick);
    this.#attemptTraces = new AttemptTraces(options.tables);
    this.#replacements = new CodeReplacements(options.tables, options.clock);
    this.#traces = new TraceContexts(options.tables);
  }

  open(
    attempt: AttemptSession,
    transport: Transport,
    row: Readonly<Invocation>,
    { start }: StartAttemptEffect,
    listener: SessionListener,
  ): Session {
    const { tables, tracer } = this.#options;
    if (isUnsupportedFailureHandler(tables, row)) {
      const reason = `The SDK of ${start.deployment} does not support failure handlers. Resume the invocation on a deployment with a current Holdfast SDK`;
      return unsendableSession(listener, "protocol-violation", reason);
    }
    const open = (journal: readonly JournalEntry[], sent = journal): Session => {
      const manifest = tables.deployments.get(start.deployment)?.manifest;
      if (usesStrictCancellation(journal)) attempt.isStrict = start.isStrict = true;
      const input = journal[0];
      if (input !== undefined) addSchemaInfo(tables, start, input);
      if (attempt.attempt > 1 && manifest?.takesPassed === true) addAttemptProgress(start, row, journal);
      if (this.#replacements.mayBeReplaced(start, journal)) start.mayBeReplaced = true;
      const span = tracer?.attempt(row, input);
      attempt.span = span;
      if (manifest?.needsTrace === true) start.trace = this.#attemptTraces.of(row, input, span);
      return transport.open(start, sent, listener, {
        version: row.restateVersion,
        trace: () => span?.headers() ?? this.#traces.of(row, input),
      });
    };
    const length = start.knownEntries;
    const hasLists = row.extras?.lists !== undefined;
    if (!hasLists && journalCost(length, row.journalBytes) <= JOURNAL_SLICE_COST)
      return open(tables.journal(row, length));
    const read = (index: number): readonly JournalEntry[] | undefined => {
      const current = attempt.rowIn(this.#options.tables);
      if (current === undefined) return undefined;
      const { first, entries } = tables.journalPart(current, index);
      const part = entries.slice(index - first);
      // The items of a list are not in the journal and can be large, so a part ends with the first read of a list.
      const end = hasLists ? part.findIndex(({ type }) => type === MessageType.ReadListCompletion) + 1 : 0;
      return end === 0 ? part : part.slice(0, end).map((entry) => withListItems(tables, entry));
    };
    const session = new JournalLoadingSession({
      length,
      isStreamed: transport.streamsJournal === true,
      read,
      open,
    });
    this.#loading.add([attempt, session], attempt.meter);
    return session;
  }

  #loadSlice(attempt: AttemptSession, session: JournalLoadingSession): number {
    if (attempt.isOver) return 1;
    attempt.recordActivity(this.#options.clock.elapsed());
    const cost = session.loadSlice();
    if (session.isLoading) this.#loading.add([attempt, session], attempt.meter);
    return cost;
  }

  flush(): void {
    if (!this.#loading.isEmpty) this.#options.whenLeading(() => this.#loading.run());
  }
}
