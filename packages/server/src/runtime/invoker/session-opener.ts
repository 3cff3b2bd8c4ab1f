/** Opens the session of an attempt and sends its journal. Long journals share a budget for each tick. */

import {
  isUnsupportedFailureHandler,
  withListReadItems,
  addProgressToStartMessage,
  addSchemaToStartMessage,
  invocationSerial,
  journalListIds,
  type Invocation,
  type JournalEntry,
  type StartAttemptEffect,
  type Tables,
  IN_PROCESS_SCHEME,
  readRestoreHistory,
  releaseHistory,
  deployedRelease,
} from "@holdfast/engine";
import {
  addJournalFeatures,
  NO_FETCHED_READS_MESSAGE,
  NO_NEW_SEEDS_MESSAGE,
  MessageType,
  isCommandType,
  type StartMessage,
  type AttemptTraceContext,
} from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { InvocationTracer, AttemptSpan } from "../tracing/invocation-tracer.ts";
import { TraceContexts, type TraceHeaders } from "../tracing/trace-contexts.ts";
import { readTraceParent, syntheticTraceParent } from "../tracing/trace-ids.ts";
import type { AttemptSession } from "./attempt-session.ts";
import {
  JOURNAL_LOAD_BUDGET,
  journalLoadWorkUnits,
  JournalLoadingSession,
} from "./journal-loading-session.ts";
import { planStateDelivery } from "./state-delivery.ts";
import { FairTickQueue } from "./tick-queue.ts";
import {
  failedSession,
  type RestateAttemptInfo,
  type SdkSession,
  type SessionListener,
  type RunIfLeader,
  type DeploymentLink,
} from "./transport.ts";

const JOURNAL_SLICES_PER_TICK = 4;

export type SessionOpenerOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly tracer: InvocationTracer | undefined;
  readonly requestTick: () => void;
  readonly whenLeading: RunIfLeader;
};

export class SessionOpener {
  /** The timeline of the last restore. An engine starts no attempt before its restore is recorded. */
  #timeline: number | undefined = undefined;
  readonly #options: SessionOpenerOptions;
  readonly #loading: FairTickQueue<readonly [AttemptSession, JournalLoadingSession]>;
  readonly #traces: TraceContexts;
  readonly #attemptTraces: AttemptTraces;
  readonly #replacements: CodeReplacements;
  /** At most one run of `#loading` waits for the log. Otherwise, its response would spend the budgets of many ticks in one. */
  #isAwaitingLeadership = false;

  constructor(options: SessionOpenerOptions) {
    this.#options = options;
    const journalBudget = JOURNAL_SLICES_PER_TICK * JOURNAL_LOAD_BUDGET;
    this.#loading = new FairTickQueue(journalBudget, (item) => this.#loadSlice(...item), options.requestTick);
    this.#attemptTraces = new AttemptTraces(options.tables);
    this.#replacements = new CodeReplacements(options.tables, options.clock);
    this.#traces = new TraceContexts(options.tables);
  }

  open(
    attempt: AttemptSession,
    transport: DeploymentLink,
    row: Readonly<Invocation>,
    { start, snapshot }: StartAttemptEffect,
    listener: SessionListener,
  ): SdkSession {
    const { tables, tracer } = this.#options;
    if (isUnsupportedFailureHandler(tables, row)) {
      const reason = `The SDK of ${start.deployment} does not support failure handlers. Resume the invocation on a deployment with a current Holdfast SDK`;
      return failedSession(listener, "protocol-violation", reason);
    }
    if (
      start.newSeeds !== undefined &&
      tables.deployments.get(start.deployment)?.manifest.takesNewSeeds !== true
    )
      return failedSession(listener, "protocol-violation", NO_NEW_SEEDS_MESSAGE);
    // A call that reuses a purged id increases the first term, and a restore increases the second.
    this.#timeline ??= readRestoreHistory(tables)?.timeline ?? 0;
    start.journalId = invocationSerial(row) + this.#timeline;
    const open = (journal: readonly JournalEntry[], sent = journal): SdkSession => {
      const manifest = tables.deployments.get(start.deployment)?.manifest;
      addJournalFeatures(start, journal);
      attempt.isStrict = start.isStrict === true;
      if (start.hasFetchedReads === true && attempt.usesRestateSdk)
        return failedSession(listener, "protocol-violation", NO_FETCHED_READS_MESSAGE);
      const input = journal[0];
      if (input !== undefined) addSchemaToStartMessage(tables, start, input);
      if (attempt.attempt > 1 && manifest?.takesPassed === true)
        addProgressToStartMessage(start, row, journal);
      if (this.#replacements.mayBeReplaced(start, journal)) start.mayBeReplaced = true;
      // After a delay or a release, the client would not learn in time that a field was rejected.
      const isImmediate = row.scheduledAt === 0 && start.isCodeReplaced !== true;
      if (manifest?.evolvesStructs === true && row.source.kind === "ingress" && isImmediate)
        start.isFromIngress = true;
      const span = tracer?.attempt(row, input);
      attempt.span = span;
      if (manifest?.needsTrace === true) start.trace = this.#attemptTraces.of(row, input, span);
      const restate: RestateAttemptInfo = {
        version: row.restateVersion,
        trace: () => span?.headers() ?? this.#traces.of(row, input),
      };
      const [planned, served] = planStateDelivery(transport, start, journal, snapshot);
      return transport.open(planned, sent, listener, restate, served);
    };
    const length = start.knownEntries;
    const hasLists = journalListIds(row) !== undefined;
    if (!hasLists && journalLoadWorkUnits(length, row.journalBytes) <= JOURNAL_LOAD_BUDGET)
      return open(tables.journal(row, length));
    const session = new JournalLoadingSession({
      length,
      isStreamed: transport.streamsJournal === true,
      read: (index) => this.#readJournal(attempt, index, hasLists),
      open,
    });
    this.#loading.add([attempt, session], attempt.meter);
    return session;
  }

  /** See `SessionJournalSource.read`. */
  #readJournal(
    attempt: AttemptSession,
    index: number,
    hasLists: boolean,
  ): readonly JournalEntry[] | undefined {
    const { tables } = this.#options;
    const row = attempt.rowIn(tables);
    if (row === undefined) return undefined;
    const { first, entries } = tables.journalPart(row, index);
    const part = entries.slice(index - first);
    // The items of a list are not in the journal and can be large, so a part ends with the first read of a list.
    const end = hasLists ? part.findIndex(({ type }) => type === MessageType.ReadListCompletion) + 1 : 0;
    return end === 0 ? part : part.slice(0, end).map((entry) => withListReadItems(tables, entry));
  }

  #loadSlice(attempt: AttemptSession, session: JournalLoadingSession): number {
    if (attempt.isOver) return 1;
    attempt.recordActivity(this.#options.clock.elapsed());
    const cost = session.loadSlice();
    if (session.isLoading) this.#loading.add([attempt, session], attempt.meter);
    return cost;
  }

  flush(): void {
    if (this.#loading.isEmpty || this.#isAwaitingLeadership) return;
    this.#isAwaitingLeadership = true;
    this.#options.whenLeading(() => {
      this.#isAwaitingLeadership = false;
      this.#loading.run();
    });
  }
}

/** Determines whether the code at a deployment's address may have changed since an invocation recorded its last command. */
class CodeReplacements {
  readonly #tables: Tables;
  readonly #clock: EngineClock;
  readonly #startedAt: number;
  #isFirstMillisecond = true;
  /**
   * The first attempt of each invocation that opened in the engine's first millisecond. A test clock can stand still across a
   * restart, so a timestamp from that millisecond does not identify the process.
   */
  readonly #firstAttempts = new Map<string, number>();

  constructor(tables: Tables, clock: EngineClock) {
    this.#tables = tables;
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  /** Call this for every attempt. */
  mayBeReplaced(start: StartMessage, journal: readonly JournalEntry[]): boolean {
    const { invocationId: id, attempt, deployment, service } = start;
    this.#isFirstMillisecond &&= this.#clock.now() === this.#startedAt;
    if (this.#isFirstMillisecond && !this.#firstAttempts.has(id)) this.#firstAttempts.set(id, attempt);
    if (attempt === 1) return false;
    const code = this.#tables.deployments.get(deployment);
    const command = journal.findLast(({ type }) => isCommandType(type));
    if (code === undefined || command === undefined) return false;
    if (code.url.startsWith(IN_PROCESS_SCHEME)) {
      const firstAttempt = this.#firstAttempts.get(id) ?? Number.POSITIVE_INFINITY;
      if (command.at > this.#startedAt || firstAttempt <= Math.max(1, command.attempt)) return false;
      // Only a release name shows that the previous process ran the same code.
      if (code.manifest.release === undefined) return true;
    }
    const release = deployedRelease(releaseHistory(this.#tables, service), deployment);
    return release !== undefined && release.number > 1 && release.registeredAt >= command.at;
  }
}

/** Computes the trace context that the interceptors of a Holdfast SDK receive. */
class AttemptTraces {
  readonly #contexts: TraceContexts;
  /** The contexts that no caller supplied. Their span does not exist, so it must not become a parent. */
  readonly #derived = new WeakSet<TraceHeaders>();

  constructor(tables: Tables) {
    this.#contexts = new TraceContexts(tables, (root) => {
      const context = { traceparent: syntheticTraceParent(root) };
      this.#derived.add(context);
      return context;
    });
  }

  /** `span` is undefined if the server exports no spans. */
  of(
    row: Readonly<Invocation>,
    input: JournalEntry | undefined,
    span: AttemptSpan | undefined,
  ): AttemptTraceContext {
    const context = this.#contexts.of(row, input);
    const isNewTrace = this.#derived.has(context);
    const parent = span?.headers() ?? (isNewTrace ? undefined : context);
    return { ...parent, traceId: readTraceParent((parent ?? context).traceparent).traceId, isNewTrace };
  }
}
