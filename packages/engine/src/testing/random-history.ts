/**
 * Generates random histories. They cover every record kind and message type, including anything that a broken handler, an
 * unusual setting or an operator could produce, interleaved with checkpoints and restarts. A history is derived from a list
 * of numbers, so that a property test can replay and shrink it.
 */

import {
  callActionInfo,
  MANUAL_STEP_OUTCOMES,
  encodeMessage,
  ErrorBehavior,
  formatAwakeableId,
  formatInvocationId,
  MessageType,
  type CommitQuestion,
  type EndpointManifest,
  type FlowControl,
  type AttachTarget,
  type RestateProtocolSupport,
  type Result,
  type SdkMessage,
  type ServiceManifest,
} from "@holdfast/protocol";

import {
  OPERATOR_RECORD_KINDS,
  ACTION_RECORDS,
  buildOperatorRecord,
  type OperatorRecord,
  type DocumentChange,
  type LimitRuleChange,
  type RecordBody,
} from "../log-record.ts";
import { defaultApplySettings } from "../settings.ts";
import { sessionMessage } from "./attempt.ts";
import { finishHistory } from "./finish-history.ts";
import type { Draws, HistoryTheme } from "./history-theme.ts";
import { object, service, workflow } from "./manifest-builders.ts";
import { anyMove } from "./random-move.ts";
import { World, type WorldOptions } from "./test-world.ts";

const KEYS = ["ada", "bob"];
const NAMES = ["x", "y"];
/** More invocations than this make a history slow without adding coverage. */
const INVOCATIONS_MAX = 16;
const FOREVER = Number.MAX_SAFE_INTEGER;
const LOST_COMMIT = { id: "lost", invocationId: "", step: "", committedAt: 1, evidence: "", result: "" };

const SERVICES: readonly ServiceManifest[] = [
  service("mail", ["send", "list"], { idempotencyRetentionMs: 300 }),
  object("cart", ["add", "shared show"], { retryPolicy: { maxAttempts: 3, onMaxAttempts: "kill" } }),
  object("lazy", ["add"], { lazyState: true, journalRetentionMs: 0 }),
  workflow("flow", ["ask"], { workflowRetentionMs: 2_000 }),
  service("hasty", ["go"], { retryPolicy: { initialIntervalMs: 0, factor: 5, maxAttempts: 6 } }),
];
/**
 * Restate SDK endpoints with different protocol version ranges, so that a journal recorded on one may be incompatible with
 * the other.
 */
const RESTATES: readonly RestateProtocolSupport[] = [
  { minProtocolVersion: 5, maxProtocolVersion: 7, mode: "bidirectional", http: "2" },
  { minProtocolVersion: 5, maxProtocolVersion: 5, mode: "request-response", http: "1.1" },
];
/** Services with the same names, but with changes that break existing callers. */
const OTHER_SERVICES: readonly ServiceManifest[] = [
  service("mail", ["send"]),
  object("cart", ["add", "show"]),
  object("mail", ["send", "list"]),
  object("flow", ["run", "ask"]),
];

/** Plays a history, in which each step consumes a few numbers, and then kills every remaining invocation. */
export function playHistory(
  numbers: readonly number[],
  options: WorldOptions = {},
  theme?: HistoryTheme,
): void {
  const history = new History(numbers, options, theme);
  while (!history.isOver) history.step();
  theme?.end?.(history.world);
  finishHistory(history.world);
}

class History {
  readonly world: World;
  readonly #numbers: readonly number[];
  #at = 0;
  /** The number of records applied. New ids include it to make them unique. */
  #made = 0;

  readonly #theme: HistoryTheme | undefined;
  readonly #draws: Draws = {
    below: (limit) => this.#below(limit),
    oneOf: (choices) => this.#oneOf(choices),
    apply: (body) => this.#apply(body),
  };

  constructor(numbers: readonly number[], options: WorldOptions, theme: HistoryTheme | undefined) {
    this.#theme = theme;
    this.#numbers = numbers;
    this.world = new World({
      ...options,
      historic: true,
      settings: { ...this.#settings(), ...options.settings },
      services: SERVICES,
    });
    // Without an initial limit rule, few histories have invocations that wait for a slot.
    if (this.#below(3) < 2) {
      const rule = { concurrency: 1 + this.#below(2), description: "", disabled: false };
      this.#apply({ kind: "change-limit-rules", changes: [{ pattern: "*", rule, expectedVersion: 0 }] });
    }
  }

  get isOver(): boolean {
    return this.#at >= this.#numbers.length;
  }

  #below(limit: number): number {
    const number = this.#numbers[this.#at] ?? 0;
    this.#at += 1;
    return number % limit;
  }

  #oneOf<T>(choices: readonly T[]): T {
    return choices[this.#below(choices.length)] as T;
  }

  #settings() {
    return {
      journalRetentionMs: this.#oneOf([1_000, 10_000, 100_000, 0, FOREVER]),
      idempotencyRetentionMs: this.#oneOf([5_000, 50_000, 0, 50]),
      workflowRetentionMs: this.#oneOf([5_000, 50_000, 0]),
      journalEntriesMax: this.#oneOf([40, 100, 8]),
      // Failure messages alone never reach this limit. Two of the large values fit, but a third does not.
      journalBytesMax: 100_000,
      inboxMax: this.#oneOf([1, 3]),
      stateValueBytesMax: 6,
      stateBytesMax: 12,
      restateVersionMax: this.#oneOf([6, 7, 5]),
      restoreWindowMs: this.#oneOf([0, 1_000]),
      retryPolicy: {
        ...defaultApplySettings.retryPolicy,
        initialIntervalMs: this.#oneOf([10, 1, 0, 8_000]),
        factor: this.#oneOf([3, 1, 1.5]),
        maxIntervalMs: this.#oneOf([500, 20_000]),
        maxAttempts: this.#oneOf([4, 100, 1]),
      },
    };
  }

  // -- choices ---------------------------------------------------------------------------------------------------------

  #ids(status?: string): string[] {
    const rows = [...this.world.tables.invocations.all()].map(([, row]) => row);
    return rows
      .filter((row) => status === undefined || row.status === status)
      .map(({ id }) => id)
      .sort();
  }

  #id(): string {
    const ids = this.#ids();
    return ids.length === 0 || this.#below(12) === 11 ? "nobody" : this.#oneOf(ids);
  }

  #deployment(): string {
    const ids = [...this.world.tables.deployments.all()].map(([id]) => id);
    return this.#oneOf([...ids.sort(), "nowhere"]);
  }

  #address() {
    const key = this.#oneOf(KEYS);
    const known = [
      { service: "mail", handler: "send", key: "" },
      { service: "cart", handler: "add", key },
      { service: "cart", handler: "add", key },
      { service: "cart", handler: "show", key },
      { service: "lazy", handler: "add", key },
      { service: "flow", handler: "run", key },
      { service: "flow", handler: "ask", key },
      { service: "hasty", handler: "go", key: "" },
    ];
    if (this.#below(12) < 11) return this.#oneOf(known);
    return this.#oneOf([
      { service: "nothing", handler: "x", key },
      { service: "mail", handler: "nothing", key: "" },
      { service: "mail", handler: "send", key },
      { service: "cart", handler: "add", key: "" },
    ]);
  }

  /** Picks the scope and limit key of a call: none in half of all cases, and occasionally an invalid combination. */
  #flow(): FlowControl {
    if (this.#below(40) === 39)
      return this.#oneOf<FlowControl>([
        { scope: "a b" },
        { limitKey: "a" },
        { scope: "s", limitKey: "a/b/c" },
      ]);
    return this.#oneOf<FlowControl>([
      {},
      {},
      {},
      { scope: "s" },
      { scope: "s", limitKey: this.#oneOf(["a", "a/x", "a/y", "b/x"]) },
      { scope: "t" },
    ]);
  }

  /** Picks a scope without a limit key. The scope is not necessarily one that a call has used. */
  #scope(): { readonly scope?: string } {
    return this.#oneOf([{}, {}, { scope: "s" }, { scope: "t" }]);
  }

  #limit(): void {
    const changes = Array.from({ length: 1 + this.#below(2) }, () => ({
      pattern: this.#oneOf(["s", "*", "s/a", "s/*", "*/*", "s/a/x", "s/*/x", "*/a/*"]),
      rule: this.#oneOf([this.#rule(), this.#rule(), undefined]),
      expectedVersion: this.#oneOf([-1, -1, -1, 0, 1]),
    }));
    this.#apply({ kind: "change-limit-rules", changes });
  }

  #rule(): LimitRuleChange["rule"] {
    const concurrency = this.#oneOf([1, 2, 1, 0, 3, undefined]);
    return { concurrency, description: this.#oneOf(NAMES), disabled: this.#below(6) === 5 };
  }

  #result(): Result {
    const value = Uint8Array.of(120 + this.#below(3));
    return this.#oneOf<Result>([
      { kind: "value", value },
      { kind: "void" },
      { kind: "failure", failure: { code: 418, message: "no", metadata: [["data", "1"]] } },
    ]);
  }

  #idempotencyKey(): { readonly idempotencyKey?: string } {
    const key = this.#oneOf([undefined, undefined, "k1", "k2", ""]);
    return key === undefined ? {} : { idempotencyKey: key };
  }

  /** Picks a time: now, soon, later, in the past, or the maximum. */
  #time(): number {
    const { now } = this.world;
    return this.#oneOf([0, now, now + 30, now + 2_000, now - 50, FOREVER]);
  }

  #apply(body: RecordBody, documents?: readonly DocumentChange[]): void {
    this.#made += 1;
    this.world.apply(body, documents);
  }

  /** Picks the documents that the server stores with a change. */
  #documents(): readonly DocumentChange[] | undefined {
    const text = this.#oneOf([undefined, `${this.#made}`, ""]);
    return this.#below(3) === 2 ? undefined : [{ key: this.#oneOf(NAMES), text }];
  }

  // -- records ---------------------------------------------------------------------------------------------------------

  step(): void {
    this.#theme?.step(this.world, this.#draws);
    const kind = this.#below(72);
    if (kind > 65) this.#store();
    else if (kind > 63) this.#limit();
    else if (kind < 36) this.#attempt();
    else if (kind < 43) this.#invoke();
    else if (kind < 47) this.world.advance(this.#oneOf([10, 0, 200, 3_000, 10, 200, 100_000]));
    else if (kind < 51) this.#outside();
    else if (kind < 57) this.#operator();
    else if (kind < 59) this.#deployments();
    else this.#odd();
  }

  /** Advances a checkpoint by one stage, or crashes at its current stage. */
  #store(): void {
    const { world } = this;
    const kind = this.#below(6);
    if (kind === 5) world.restart();
    else if (!world.isCheckpointing) world.beginCheckpoint();
    else if (kind < 2) world.encodeSlice(1 + this.#below(4));
    else {
      world.commitCheckpoint();
      if (kind === 4) world.restart();
      else world.thaw();
    }
  }

  #invoke(): void {
    if (this.#ids().length >= INVOCATIONS_MAX) return;
    const address = { ...this.#address(), ...this.#flow() };
    // A record cannot store a limit key without a scope, so the server rejects such a call before proposing a record.
    if (address.limitKey !== undefined && address.scope === undefined) return;
    const { idempotencyKey } = this.#idempotencyKey();
    const served = this.world.tables.service(address.service)?.handlers.get(address.handler)?.kind;
    const kind = this.#below(20) === 19 ? "shared" : (served ?? "plain");
    const parameter = Uint8Array.of(this.#below(2));
    const isNamed = idempotencyKey !== undefined || kind === "run";
    const id = isNamed ? this.world.idOf(address, idempotencyKey) : this.#newId();
    const input = encodeMessage({ type: MessageType.Input, headers: [["h", "1"]], value: parameter });
    const inputHash = parameter[0] ?? 0;
    const source = { kind: "ingress", id: "" } as const;
    const startAt = this.#below(3) === 2 ? this.#time() : 0;
    const target = { ...address, kind };
    this.#apply({ kind: "invoke", id, target, input, inputHash, idempotencyKey, startAt, source });
  }

  /** Returns an id in the format that awakeable ids require. */
  #newId(): string {
    return formatInvocationId(new Uint8Array(24).fill(this.#made % 250));
  }

  #outside(): void {
    const id = this.#id();
    if (this.#below(3) < 2) {
      const index = this.#oneOf([17, 18, 1, undefined, 0, 16]);
      const name = index === undefined ? this.#oneOf(NAMES) : undefined;
      this.#apply({ kind: "signal", id, index, name, result: this.#result(), cause: "ingress" });
      return;
    }
    const [key, name] = [this.#oneOf(KEYS), this.#oneOf(NAMES)];
    const target = this.#oneOf(["flow", "flow", "flow", "cart", "nothing"]);
    this.#apply({
      kind: "complete-promise",
      service: target,
      key,
      ...this.#scope(),
      name,
      result: this.#result(),
    });
  }

  #operator(): void {
    const kind = this.#oneOf([
      ...OPERATOR_RECORD_KINDS,
      "resume",
      "restart",
      "restart",
      "move",
      "expire",
      "keep-documents",
    ] as const);
    const budget = this.#below(3) === 2;
    if (kind === "expire") this.#apply({ kind, ids: [...this.#ids(), "nobody"], budget }, this.#documents());
    else if (kind === "move")
      this.#apply(anyMove(this.world.tables, this.#id(), this.#deployment(), this.#below(12)));
    else this.#apply(kind === "keep-documents" ? { kind } : this.#action(kind), this.#documents());
  }

  /** Picks an action record, usually for an invocation that the action applies to. */
  #action(kind: OperatorRecord["kind"]): OperatorRecord {
    const fitting = callActionInfo(ACTION_RECORDS[kind].action).appliesTo.flatMap((status) =>
      this.#ids(status),
    );
    const id = fitting.length > 0 && this.#below(3) < 2 ? this.#oneOf(fitting) : this.#id();
    if (kind === "resolve-commit") return this.#commitAnswer(id);
    const record = buildOperatorRecord(kind, id, {
      text: () => `${this.#newId()}~${this.#made}`,
      flag: () => this.#below(2) === 1,
      count: () => this.#oneOf([0, 0, 1, 2, 3]),
      time: () => this.#time(),
      duration: () => this.#oneOf([0, 30, 2_000, FOREVER]),
      deployment: () => this.#oneOf([undefined, this.#deployment()]),
      completion: () => this.#oneOf([...(this.world.tables.invocations.get(id)?.open.keys() ?? []), 1]),
      result: () => this.#result(),
      outcome: () => this.#oneOf(MANUAL_STEP_OUTCOMES),
    });
    return record.kind === "restart" && this.#below(3) === 2 ? { ...record, result: this.#result() } : record;
  }

  /** Usually answers the invocation's last question, which need not be open. */
  #commitAnswer(id: string): OperatorRecord {
    const asked = this.world.tables.invocations.get(id)?.extras?.commitQuestion?.fingerprint ?? "";
    const fingerprint = this.#oneOf([asked, asked, ...NAMES]);
    const answer = this.#oneOf(["new", "all-new", LOST_COMMIT.id, "other"]);
    return { kind: "resolve-commit", id, fingerprint, answer };
  }

  #commitQuestion(): { readonly commitQuestion?: CommitQuestion } {
    if (this.#below(2) === 0) return {};
    const [fingerprint, lost] = [this.#oneOf(NAMES), this.#oneOf([[LOST_COMMIT], []])];
    return { commitQuestion: { fingerprint, step: "", evidence: "", lost, hasMore: false } };
  }

  #deployments(): void {
    const kind = this.#below(8);
    if (kind < 2) {
      this.#apply({ kind: "remove-deployment", id: this.#deployment(), force: this.#below(8) === 7 });
      return;
    }
    if (kind === 7) {
      const service = this.world.tables.routingFacts.retired[0]?.service ?? this.#oneOf(SERVICES).name;
      this.#apply({ kind: "retire-service", service, isRetired: this.#below(2) === 1 });
      return;
    }
    const changed = this.#below(4) === 3 ? [this.#oneOf(OTHER_SERVICES)] : [];
    const names = new Set(changed.map(({ name }) => name));
    const kept = SERVICES.filter(({ name }) => !names.has(name) && this.#below(24) < 23);
    const url = this.#oneOf([`http://d${this.#made}`, "http://dp1", "http://other"]);
    const services = [...kept, ...changed];
    const restate = this.#oneOf([undefined, undefined, ...RESTATES]);
    const plain: EndpointManifest = { wires: ["native"], sdk: "test", runtime: "test", services };
    const manifest = restate === undefined ? plain : { ...plain, restate };
    const headers = this.#oneOf([{}, {}, { authorization: "x" }]);
    if (kind === 2) {
      this.#apply({ kind: "update-deployment", id: this.#deployment(), url, headers, manifest });
      return;
    }
    this.#apply({
      kind: "register-deployment",
      id: `d${this.#made}`,
      url,
      manifest,
      metadata: {},
      headers,
      force: this.#below(3) === 2,
      breaking: this.#below(3) === 2,
      dryRun: this.#below(4) === 3,
    });
  }

  #odd(): void {
    const kind = this.#below(6);
    if (kind === 0) {
      const settings = { ...defaultApplySettings, ...this.#settings() };
      this.#apply({ kind: "engine-started", epoch: 1 + this.#made, settings });
    } else if (kind === 1) {
      const keys = [...this.world.tables.timers.all()].map(([key]) => key);
      this.#apply({ kind: "timers-fired", keys: [...keys.slice(0, 2), ...keys.slice(0, 1), "what is this"] });
    } else if (kind === 2) {
      const entries = [[this.#oneOf(NAMES), new Uint8Array(this.#below(9))]] as const;
      const target = this.#oneOf(["cart", "lazy", "flow", "mail", "nothing"]);
      const expectedVersion = this.#oneOf([-1, 0, 1]);
      const key = this.#oneOf(KEYS);
      const object = { service: target, key, ...this.#scope() };
      this.#apply({ kind: "patch-state", ...object, expectedVersion, entries });
    } else if (kind === 3) {
      const service = this.#oneOf(["cart", "flow", "mail", "nothing"]);
      const name = this.#oneOf([
        "journalRetentionMs",
        "workflowRetentionMs",
        "idempotencyRetentionMs",
      ] as const);
      this.#apply({ kind: "configure-service", service, options: { [name]: this.#oneOf([0, 50, 10_000]) } });
    } else this.#lose();
  }

  #lose(): void {
    const running = this.#ids("running");
    const id = running.length > 0 && this.#below(4) < 3 ? this.#oneOf(running) : this.#id();
    this.#apply({
      kind: "attempt-lost",
      id,
      attempt: this.world.tables.invocations.get(id)?.attempt ?? 1,
      code: this.#oneOf(["connection-lost", "abort-timeout"]),
      message: "lost",
      counted: this.#below(2) === 1,
      pause: this.#below(6) === 5,
      retryDelayMs: this.#oneOf([-1, -1, 0, 40]),
    });
  }

  // -- messages --------------------------------------------------------------------------------------------------------

  #attempt(): void {
    const running = this.#ids("running");
    if (running.length === 0) return;
    const id = this.#oneOf(running);
    const childIds: string[] = [];
    const messages = Array.from({ length: 1 + this.#below(3) }, () => this.#messages(id, childIds)).flat();
    const isStale = this.#below(30) === 29;
    const attempt = (this.world.tables.invocations.get(id)?.attempt ?? 0) - (isStale ? 1 : 0);
    const broken = { type: MessageType.Run, body: Uint8Array.of(0xff, 0xff), message: undefined };
    const sent = messages.map(sessionMessage);
    if (this.#below(40) === 39) sent.push(broken);
    this.#apply({ kind: "attempt-messages", id, attempt, messages: sent, childIds });
  }

  /** Usually returns the next completion id as the SDK would, and occasionally an invalid one. */
  #completionId(id: string): number {
    return this.#below(20) === 19 ? 1 + this.#below(4) : this.world.takeCompletionId(id);
  }

  #open(id: string): number[] {
    return [...(this.world.tables.invocations.get(id)?.open.keys() ?? [])];
  }

  #messages(id: string, childIds: string[]): SdkMessage[] {
    const kind = this.#below(12);
    if (kind < 9) return [this.#message(id, childIds)];
    if (kind === 9) return [{ type: MessageType.Output, result: this.#result() }, { type: MessageType.End }];
    const completionId = this.world.takeCompletionId(id);
    const proposal = {
      type: MessageType.ProposeRunCompletion,
      completionId,
      result: this.#result(),
    } as const;
    return [{ type: MessageType.Run, completionId }, proposal];
  }

  #message(id: string, childIds: string[]): SdkMessage {
    const kind = this.#below(34);
    if (kind < 5) return this.#suspension(id);
    if (kind < 10) return this.#callOrAttach(id, childIds);
    if (kind < 13) return this.#settle(id);
    if (kind < 17) return this.#end();
    const completionId = this.#completionId(id);
    const [key, result] = [this.#oneOf(NAMES), this.#result()];
    const value = new Uint8Array(this.#below(8));
    const signal = this.#oneOf([{ index: 17 }, { index: 1 }, { signalName: key }, { index: 5 }]);
    const awakeable = formatAwakeableId(this.#newId(), this.#oneOf([17, 18, 2]));
    return this.#oneOf<SdkMessage>([
      { type: MessageType.Run, completionId, name: key },
      { type: MessageType.Run, completionId },
      { type: MessageType.Sleep, completionId, wakeUpAt: this.#time() },
      { type: MessageType.SetState, key, value },
      { type: MessageType.SetState, key, value },
      { type: MessageType.ClearState, key },
      { type: MessageType.ClearAllState },
      { type: MessageType.GetLazyState, key, completionId },
      { type: MessageType.GetLazyStateKeys, completionId },
      {
        type: MessageType.GetEagerState,
        key,
        value: this.#below(2) === 1 ? new Uint8Array(40_000) : undefined,
      },
      { type: MessageType.GetEagerStateKeys, keys: [key] },
      { type: MessageType.GetPromise, key, completionId },
      { type: MessageType.GetPromise, key, completionId },
      { type: MessageType.PeekPromise, key, completionId },
      { type: MessageType.CompletePromise, key, result, completionId },
      { type: MessageType.SendSignal, target: this.#addressee(id), ...signal, result },
      { type: MessageType.CompleteAwakeable, awakeableId: this.#oneOf([awakeable, "no id"]), result },
      { type: MessageType.Reschedule, target: this.#id(), invokeAt: this.#time(), completionId },
    ]);
  }

  /** Picks the target of a signal, often a callee of the sender. */
  #addressee(id: string): string {
    const rows = [...this.world.tables.invocations.all()].map(([, row]) => row);
    const children = rows.filter(({ source }) => source.id === id).map((row) => row.id);
    return children.length > 0 && this.#below(3) < 2 ? this.#oneOf(children.sort()) : this.#id();
  }

  #suspension(id: string): SdkMessage {
    const open = this.#open(id).filter(() => this.#below(4) < 3);
    const completions = this.#below(12) === 11 ? [...open, 1 + this.#below(6)] : open;
    const signals = this.#oneOf([[1], [], [17], [1, 18]]);
    const received = this.world.tables.invocations.get(id)?.namedSignals.get("x") ?? 0;
    const consumed = Math.max(0, received - this.#below(2));
    const namedSignals = this.#below(3) === 2 ? ([["x", consumed]] as const) : [];
    return { type: MessageType.Suspension, completions, signals, namedSignals };
  }

  #callOrAttach(id: string, childIds: string[]): SdkMessage {
    const completionId = this.#completionId(id);
    if (this.#below(3) === 2 || this.#ids().length >= INVOCATIONS_MAX) {
      const target = this.#target();
      childIds.push(target.id);
      const type = this.#oneOf([MessageType.AttachInvocation, MessageType.GetInvocationOutput]);
      return { type, target: target.named, completionId };
    }
    const address = { ...this.#address(), ...this.#flow() };
    const keyed = this.#idempotencyKey();
    childIds.push(this.world.idOf(address, keyed.idempotencyKey, id));
    const meta = this.#oneOf([{}, { fingerprint: `f${this.#made}` }]);
    const call = { ...address, ...keyed, ...meta, parameter: Uint8Array.of(this.#below(2)), headers: [] };
    const invocationIdCompletionId = this.#completionId(id);
    if (this.#below(3) < 2)
      return { type: MessageType.Call, ...call, invocationIdCompletionId, completionId };
    return { type: MessageType.OneWayCall, ...call, invokeAt: this.#time(), invocationIdCompletionId };
  }

  #target(): { readonly id: string; readonly named: AttachTarget } {
    const id = this.#id();
    const key = this.#oneOf(KEYS);
    if (this.#below(3) < 2) return { id, named: { kind: "invocation", id } };
    const workflow = { service: "flow", key, ...this.#scope() };
    const within = workflow.scope === undefined ? "" : `${workflow.scope}:`;
    return { id: `${within}wf:flow/${key}`, named: { kind: "workflow", ...workflow } };
  }

  #settle(id: string): SdkMessage {
    const completionId = this.#oneOf([...this.#open(id), 1 + this.#below(6)]);
    const result = this.#result();
    if (this.#below(3) < 2) return { type: MessageType.ProposeRunCompletion, completionId, result };
    const failure = { code: 500, message: "down" };
    const failures = 1 + this.#below(3);
    return { type: MessageType.RunAttemptFailed, completionId, failure, failures, nextDelayMs: 10 };
  }

  #end(): SdkMessage {
    const kind = this.#below(5);
    if (kind < 2) return { type: MessageType.Output, result: this.#result() };
    if (kind === 2) return { type: MessageType.End };
    const nextRetryDelayMs = this.#oneOf([undefined, undefined, 0, 70, FOREVER]);
    return {
      type: MessageType.Error,
      code: this.#oneOf([500, 570, 571, 404, 0, 690]),
      message: "no",
      stacktrace: "",
      behavior: this.#oneOf([
        ErrorBehavior.Retry,
        ErrorBehavior.Retry,
        ErrorBehavior.Pause,
        ErrorBehavior.Fail,
      ]),
      ...(nextRetryDelayMs === undefined ? {} : { nextRetryDelayMs }),
      ...this.#commitQuestion(),
    };
  }
}
