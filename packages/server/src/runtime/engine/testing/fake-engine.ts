/**
 * An engine for ingress and admin tests. It has the real state machine and tables, but no log, timers or sessions. Records
 * are applied immediately, and their outcome is reported one event-loop tick later. Handlers are functions that respond
 * within one attempt.
 */

import {
  StateMachine,
  Tables,
  type AwaitedIds,
  type DocumentChange,
  type Effect,
  type LogRecord,
  type ApplyOutcome,
  type RecordBody,
} from "@holdfast/engine";
import {
  decodeMessage,
  encodeMessage,
  HoldfastError,
  MessageType,
  type EndpointManifest,
  type ProtocolMessage,
  type Result,
  type StartMessage,
} from "@holdfast/protocol";
import { MemoryStore, storeRowReader, type CheckpointStore } from "@holdfast/storage";

import { BodyTaskDispatcher } from "../../../base/bodies/body-task-dispatcher.ts";
import { HandlerMeters } from "../../../base/metrics/handler-meters.ts";
import type { MetricSample } from "../../../base/metrics/metric-families.ts";
import { ReplayChecker } from "../../invoker/replay-checker.ts";
import type { BufferedEndpointResponse } from "../../invoker/restate/buffered-request.ts";
import { WebhookVerifications } from "../../invoker/webhook-verifications.ts";
import type { RecordUrgency } from "../../processor/batcher.ts";
import { type CompletionWaiter, CompletionWaiters } from "../../processor/completion-waiters.ts";
import { type InvocationIdInputs, InvocationIdGenerator } from "../../processor/invocation-ids.ts";
import type { EngineAccess, EngineHealth } from "../engine-access.ts";

export type FakeInput = {
  readonly start: StartMessage;
  readonly value: Uint8Array;
  readonly headers: ReadonlyArray<readonly [string, string]>;
};

/** Outcome of a fake handler's attempt: a result, messages to send, or "running" to keep the attempt open. */
export type FakeHandler = (input: FakeInput) => Result | readonly ProtocolMessage[] | "running";

type Discovery = Parameters<EngineAccess["discover"]>;
type Asked = Parameters<EngineAccess["postToDeployment"]>;
type StartEffect = Extract<Effect, { readonly kind: "start-attempt" }>;

export class FakeEngine implements EngineAccess {
  readonly bodies: BodyTaskDispatcher = new BodyTaskDispatcher(true);
  readonly tables: Tables;
  readonly store: CheckpointStore;
  /** The fake handlers, keyed by "Service/handler". Attempts of any other handler stay open. */
  readonly handlers = new Map<string, FakeHandler>();
  /** Manifests that `discover` returns, by URL. */
  readonly endpoints = new Map<string, EndpointManifest>();
  /** The arguments of every call to `postToDeployment`. `answerAsked` supplies the response. */
  readonly asked: Asked[] = [];
  answerAsked: (...asked: Asked) => Promise<BufferedEndpointResponse> = () =>
    Promise.reject(new Error("nobody answers"));
  /** The arguments of every call to `discover`. */
  readonly discovered: Discovery[] = [];
  /** Every record that was proposed. */
  readonly proposed: RecordBody[] = [];
  /** The same records, as they would appear in the log. */
  readonly log: LogRecord[] = [];
  /** If set, proposals are rejected with this error. */
  refusal: HoldfastError | undefined;
  healthNow: Partial<EngineHealth> = {};
  /** If true, `whenDurable` waits for one event-loop tick, as if the newest record were not durable. */
  isBehind = false;
  /** The number of `whenDurable` calls that had to wait. */
  waited = 0;
  time = Date.parse("2030-01-01T00:00:00Z");
  readonly #partition: StateMachine;
  readonly meters: HandlerMeters = new HandlerMeters([]);
  readonly #ids = new InvocationIdGenerator(() => this.time);
  readonly #completions = new CompletionWaiters();
  #position = 0;
  #durable = 0;

  private constructor(store: CheckpointStore) {
    this.store = store;
    this.tables = new Tables(storeRowReader(store));
    this.#partition = new StateMachine(this.tables, this.meters);
    this.meters.start();
  }

  static async open(): Promise<FakeEngine> {
    return new FakeEngine(await MemoryStore.open());
  }

  get listenerCount(): number {
    return this.#completions.count;
  }

  readonly isPassive = false;

  whenActive(act: () => void): void {
    act();
  }

  async activate(): Promise<boolean> {
    return false;
  }

  now(): number {
    return this.time;
  }

  pause(): Promise<void> {
    return new Promise((resolve) => {
      setImmediate(resolve);
    });
  }

  /** Advances `time` instead of waiting. */
  delay(ms: number): Promise<void> {
    this.time += ms;
    return this.pause();
  }

  propose(body: RecordBody, documents?: readonly DocumentChange[]): Promise<ApplyOutcome> {
    if (this.refusal !== undefined) return Promise.reject(this.refusal);
    return new Promise((resolve) => {
      this.submit(body, resolve, "urgent", documents);
    });
  }

  submit(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    _urgency?: RecordUrgency,
    documents?: readonly DocumentChange[],
  ): void {
    if (this.refusal !== undefined) throw this.refusal;
    this.proposed.push(body);
    const record: LogRecord = { at: this.time, body, documents };
    this.log.push(record);
    const { outcome, effects } = this.#partition.apply(record);
    const position = ++this.#position;
    setImmediate(() => {
      this.#durable = position;
      done(outcome);
      for (const effect of effects) this.#perform(effect);
    });
  }

  measure(): Promise<MetricSample[]> {
    return Promise.resolve(this.meters.measure());
  }

  /** Calls `act` immediately, because this engine's log is not shared. */
  whenLeading(act: () => void): void {
    act();
  }

  whenDurable(notify: () => void, reject: (error: HoldfastError) => void): void {
    if (this.#durable >= this.#position && !this.isBehind) {
      notify();
      return;
    }
    this.waited += 1;
    const { refusal } = this;
    if (refusal === undefined) setImmediate(notify);
    else reject(refusal);
  }

  /** This engine runs no handlers, so nothing writes to a stream. */
  watchStream(): () => void {
    return () => {};
  }

  addWaiter(waiter: CompletionWaiter): () => void {
    return this.#completions.add(waiter);
  }

  deploymentId(): string {
    return this.#ids.forDeployment();
  }

  invocationIdFor(target: InvocationIdInputs): string {
    return this.#ids.forInvocation(target, this.tables);
  }

  discover(...asked: Discovery): Promise<EndpointManifest> {
    this.discovered.push(asked);
    const [url] = asked;
    const manifest = this.endpoints.get(url);
    if (manifest !== undefined) return Promise.resolve(manifest);
    return Promise.reject(
      new HoldfastError("deployment-unreachable", { url, reason: "nothing listens there" }),
    );
  }

  postToDeployment(...asked: Asked): Promise<BufferedEndpointResponse> {
    this.asked.push(asked);
    return this.answerAsked(...asked);
  }

  /** Fake handlers have no verifiers. */
  readonly verifications: WebhookVerifications = new WebhookVerifications(this, () => ({
    isGone: true,
    reason: "fake",
  }));

  /** Fake handlers are plain functions, and do not support replay checks. */
  openReplayChecker(): ReplayChecker {
    return new ReplayChecker(undefined, { after: () => () => {}, soon: setImmediate });
  }

  askToSuspend(): void {}

  async suspendHeldAttempts(): Promise<void> {}

  queryWaits(): Promise<ReadonlyMap<string, AwaitedIds>> {
    return Promise.resolve(new Map<string, AwaitedIds>());
  }

  async checkpoint(): Promise<void> {
    this.tables.freeze();
    while (!this.tables.encodeFrozen(1_000));
    await this.store.commit(this.tables.frozenWrites() as never, this.#position);
    this.tables.thaw();
  }

  health(): EngineHealth {
    return {
      status: "ok",
      durablePosition: this.#durable,
      appliedPosition: this.#position,
      checkpointPosition: this.store.appliedPosition(),
      runningAttempts: 0,
      waitingCallers: 0,
      deploymentsUnreachable: [],
      clockAheadMs: 0,
      ...this.healthNow,
    };
  }

  #perform(effect: Effect): void {
    if (effect.kind === "start-attempt") this.#attempt(effect);
    if (effect.kind === "completed") this.#completions.announce(effect.id, effect.serial, effect.result);
  }

  #attempt({ id, attempt, start }: StartEffect): void {
    const handler = this.handlers.get(`${start.service}/${start.handler}`);
    const row = this.tables.invocations.get(id);
    if (handler === undefined || row === undefined) return;
    const [entry] = this.tables.journal(row, 1);
    const input = entry === undefined ? undefined : decodeMessage(entry.type, entry.body);
    if (input?.type !== MessageType.Input) return;
    const did = handler({ start, value: input.value, headers: input.headers });
    if (did === "running") return;
    const messages =
      "kind" in did
        ? [{ type: MessageType.Output, result: did } as const, { type: MessageType.End } as const]
        : did;
    this.send(id, attempt, messages);
  }

  /** Sends messages of an attempt from outside of its handler function. */
  send(id: string, attempt: number, messages: readonly ProtocolMessage[]): void {
    const childIds = messages.map(() =>
      this.invocationIdFor({ service: "", handler: "", key: "", isRun: false }),
    );
    this.submit(
      {
        kind: "attempt-messages",
        id,
        attempt,
        messages: messages.map((message) => ({ type: message.type, body: encodeMessage(message), message })),
        childIds,
      },
      () => {},
    );
  }
}

/** Builds a complete manifest, as an SDK would send it, from the given services. */
export function manifestOf(
  services: EndpointManifest["services"],
  rest: Partial<EndpointManifest> = {},
): EndpointManifest {
  return { wires: ["native"], sdk: "test/1.0.0", runtime: "node/24.0.0", services, ...rest };
}

export function value(json: unknown): Result {
  return { kind: "value", value: Buffer.from(JSON.stringify(json)) };
}
