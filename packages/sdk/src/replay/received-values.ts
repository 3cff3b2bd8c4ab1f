/**
 * Fingerprints everything that a handler has received: its caller's fingerprint, its input, and the results and state that it has read.
 * A handler is deterministic, so equal fingerprints before and after a restore mean the same work. Any difference only causes a
 * question, so a value is left out only if it differs after every restore: a ticket, or the ID of a callee.
 */
import {
  type Command,
  type CommitHistoryRules,
  decodeValue,
  type EagerStateRead,
  encodeValue,
  FAILURE_INFO_HEADER,
  type InputCommand,
  MessageType,
  type NotificationResult,
  type OnFailureHeader,
  type StartMessage,
  withExactIntegers,
} from "@holdfast/protocol";

import { addDigest, digestHex, digestOf, type Digest } from "./digest.ts";
import type { DurableOp } from "./durable-operations.ts";
import type { Environment } from "./environment.ts";
import { comparableFailureText } from "./error-conversion.ts";
import { eventPayloadDecoders, triggeringEvents } from "./event-payloads.ts";
import { callInputLocation } from "./session-codec.ts";

/** The evidence has the input and this many of the last results, each up to `EXCERPT_BYTES_MAX`. */
const EVIDENCE_RESULTS_MAX = 5;
const EXCERPT_BYTES_MAX = 300;

type Value = string | Uint8Array;

interface Progress {
  /** Returns what the handler has observed without receiving a value, such as cancellations and random numbers. */
  (): string;
}

export class ReceivedValues {
  readonly rules: CommitHistoryRules;
  /** The current value of `rules.links`. */
  links: readonly string[];
  readonly #start: StartMessage;
  readonly #environment: Environment;
  readonly #progress: Progress;
  readonly #startedAt: number;
  #sequence: Digest = digestOf();
  readonly #set: Digest = new Int32Array(4);
  #transactions = 0;
  /** The number of calls, sends and events. It distinguishes equal commands, so that one never takes the commit of another. */
  #starts = 0;
  /** False once the handler has received a value that has no repeatable bytes. */
  #isComparable = true;
  readonly #ignored = new WeakSet<DurableOp>();
  /** The input comes first. */
  readonly #evidence: Array<readonly [label: string, value: Value]> = [];

  constructor(rules: CommitHistoryRules, start: StartMessage, environment: Environment, progress: Progress) {
    this.rules = rules;
    this.links = rules.links;
    this.#start = start;
    this.#environment = environment;
    this.#progress = progress;
    this.#startedAt = environment.elapsed();
  }

  /** The engine's time. It is too early by the time that the Start message took to arrive, and never too late. */
  get time(): number {
    return this.rules.time + Math.floor(this.#environment.elapsed() - this.#startedAt);
  }

  addInput(input: InputCommand): void {
    const [start, environment] = [this.#start, this.#environment];
    const { service, handler, key, scope = "" } = start;
    const events = environment.codec.isRandomized === true ? triggeringEvents(input) : undefined;
    const decodeAll = (): unknown =>
      eventPayloadDecoders({ start, environment }, events ?? [], input.value).map((decode) => decode());
    // Two IDs that round to the same number must not have the same fingerprint.
    const value = events === undefined ? input.value : this.#plainBytes(() => withExactIntegers(decodeAll));
    this.#add(digestOf(this.rules.context, service, handler, key, scope, value), 0);
    this.#evidence.push([key === "" ? "input" : `input for key ${JSON.stringify(key)}`, input.value]);
    const header = input.headers.find(([name]) => name === FAILURE_INFO_HEADER);
    if (header === undefined) return;
    const failed = JSON.parse(header[1]) as OnFailureHeader;
    this.#addValue(`failure for key ${JSON.stringify(failed.key)}`, comparableFailureText(failed.failure), 0);
  }

  updateLinks(links = this.links): void {
    this.links = links;
  }

  ignore(operation: DurableOp): void {
    this.#ignored.add(operation);
  }

  addResult(operation: DurableOp, result: NotificationResult): void {
    const { kind, name, awaits } = operation;
    if (kind === "event request" || this.#ignored.has(operation)) return;
    const position = awaits.kind === "completion" ? awaits.id : awaits.kind === "signal" ? awaits.index : 0;
    if (result.kind === "invocation-id") {
      // Only the order matters, and only if the handler continues here.
      if (operation.exposed.awaited) this.#sequence = digestOf(this.#sequence, position);
      return;
    }
    // The reader calls `addState` or `addList`.
    if (kind === "state" && result.kind === "value") return;
    const value = result.kind === "value" ? this.#comparable(result.value) : contentOf(result);
    this.#addValue(`${kind} ${JSON.stringify(name)}`, value, position);
  }

  addState(key: string, bytes: Uint8Array | undefined): void {
    this.#addValue(`state ${JSON.stringify(key)}`, bytes === undefined ? "none" : this.#comparable(bytes), 0);
  }

  /** Takes the decoded result, because the items that a read receives from the engine depend on the cache of this process. */
  addList(name: string, result: unknown): void {
    this.#addValue(
      `list ${JSON.stringify(name)}`,
      this.#plainBytes(() => result),
      0,
    );
  }

  /** Call for every value that the handler decodes. A randomized codec's bytes cannot be compared. */
  addDecoded(value: unknown): void {
    if (this.#environment.codec.isRandomized === true) this.#add(digestOf(this.#plainBytes(() => value)), 0);
  }

  /** Sets the command's fingerprint, if it starts invocations. */
  addNewCommand(command: Command): void {
    const fingerprint = this.#commandFingerprint(command);
    if (fingerprint !== undefined) Object.assign(command, { fingerprint });
    this.addCommand(command);
  }

  /** Call for every command that a replay has matched, with the recorded one. */
  addCommand(command: Command): void {
    const { type } = command;
    if (type === MessageType.Call || type === MessageType.OneWayCall || type === MessageType.EmitEvent)
      this.#starts += 1;
    else if (
      (type === MessageType.GetEagerState || type === MessageType.GetEagerStateKeys) &&
      command.isFetched !== true
    )
      this.addRead(command);
  }

  /** Call for a fetched read when the handler receives its result. `addCommand` adds the other eager reads. */
  addRead(read: EagerStateRead): void {
    if (read.type === MessageType.GetEagerState) this.addState(read.key, read.value);
    else this.#addValue("state keys", JSON.stringify(read.keys), 0);
  }

  /**
   * Returns the fingerprint for a command that starts invocations. It ignores the order of the results, because the command itself
   * says what the callee does.
   */
  #commandFingerprint(command: Command): string | undefined {
    let target: readonly Value[];
    if (command.type === MessageType.Call || command.type === MessageType.OneWayCall) {
      const { service, handler, key, scope = "", limitKey = "", headers, parameter } = command;
      target = [service, handler, key, scope, limitKey, JSON.stringify(headers), parameter];
    } else if (command.type === MessageType.EmitEvent) {
      const { event: name, key, scope, value } = command;
      const { codec } = this.#environment;
      const location = { kind: "event", name, key, ...(scope !== "" && { scope }) } as const;
      const payload =
        codec.isRandomized === true ? this.#plainBytes(() => codec.decode(value, location)) : value;
      target = [name, key, scope, payload];
    } else return undefined;
    return this.#conceal(digestOf(this.#set, this.#progress(), this.#starts, ...target));
  }

  /** Returns the fingerprint of the next transaction. Its function can capture anything, so the order of the results counts. */
  nextTransactionFingerprint(name: string): string {
    this.#transactions += 1;
    return (
      this.#conceal(digestOf(this.#sequence, this.#progress(), name, this.#transactions)) ??
      // This equals no lost fingerprint. It is the same in every replay, which is needed to find an operator's answer.
      digestHex(digestOf(this.rules.timeline, this.#start.invocationId, this.#transactions))
    );
  }

  /** Describes the input and the last results for an operator. */
  describe(): string {
    return this.#evidence.map(([label, value]) => `${excerpt(label)}: ${this.excerpt(value)}`).join("\n");
  }

  /** Another codec may be meant to keep values from the server and the database. */
  excerpt(value: Value): string {
    return this.#environment.codec.decode === decodeValue ? excerpt(value) : "(hidden by the codec)";
  }

  #addValue(label: string, value: Value, position: number): void {
    this.#add(digestOf(label, value), position);
    if (this.#evidence.length > EVIDENCE_RESULTS_MAX) this.#evidence.splice(1, 1);
    this.#evidence.push([label, value]);
  }

  #add(item: Digest, position: number): void {
    this.#sequence = digestOf(this.#sequence, position, item);
    addDigest(this.#set, item);
  }

  #comparable(bytes: Uint8Array): Value {
    return this.#environment.codec.isRandomized === true ? "" : bytes;
  }

  #plainBytes(decode: () => unknown): Value {
    try {
      return encodeValue(decode());
    } catch {
      // The value cannot be read, or only the codec can encode it.
      this.#isComparable = false;
      return "";
    }
  }

  /**
   * A digest of decrypted values would let the server guess them, so it is encoded as an input, which `aesGcmCodec` encrypts
   * repeatably. Returns undefined if the fingerprint would differ in every attempt.
   */
  #conceal(digest: Digest): string | undefined {
    const { codec } = this.#environment;
    const text = digestHex(digest);
    if (!this.#isComparable) return undefined;
    if (codec.isRandomized !== true) return text;
    const location = callInputLocation(this.#start, this.#start);
    const conceal = (): string => digestHex(digestOf(codec.encode(text, "a fingerprint", location)));
    const concealed = conceal();
    return conceal() === concealed ? concealed : undefined;
  }
}

function contentOf(result: Exclude<NotificationResult, { readonly kind: "invocation-id" }>): Value {
  switch (result.kind) {
    case "value":
      return result.value;
    case "failure":
      return comparableFailureText(result.failure);
    case "state-keys":
      return JSON.stringify(result.keys);
    case "void":
      return "none";
  }
}

function excerpt(value: Value): string {
  const start = value.slice(0, EXCERPT_BYTES_MAX);
  const text = typeof start === "string" ? start.toWellFormed() : new TextDecoder().decode(start);
  return text.replaceAll(/\p{Cc}/gu, " ") + (value.length > EXCERPT_BYTES_MAX ? "…" : "");
}
