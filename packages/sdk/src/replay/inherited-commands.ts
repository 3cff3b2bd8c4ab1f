/** Recognizes the commands that a restart keeps beyond its copied journal. See `InheritedCommand`. */
import {
  callIdentity,
  commandPayload,
  decodeBase64,
  decodeOmittedResult,
  encodeBase64,
  encodeValue,
  identityWithoutHash,
  commandIdentity,
  MessageType,
  commandBodyHash,
  type Command,
  type InheritedCommand,
  type Result,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import type { Environment, ValuePlace } from "./environment.ts";

const USER_STEP = "run:";

export class InheritedCommandMatcher {
  readonly #byIdentity = new Map<string, { seen: number; readonly kept: Map<number, InheritedCommand> }>();
  readonly #steps = new Map<number, InheritedCommand>();
  /** The expected steps that the handler has not reached. */
  readonly #expected: Set<InheritedCommand>;
  /** The commands that their payload identifies, by their identity without the hash. */
  readonly #byPayload = new Map<string, InheritedCommand[]>();
  readonly #plaintexts = new Map<InheritedCommand, string>();

  constructor(commands: readonly InheritedCommand[]) {
    this.#expected = new Set(commands.filter(({ failuresBefore }) => failuresBefore !== undefined));
    for (const command of commands) {
      const unhashed = identityWithoutHash(command.identity);
      if (unhashed !== undefined && this.#byPayload.get(unhashed)?.push(command) === undefined)
        this.#byPayload.set(unhashed, [command]);
      const same = this.#byIdentity.get(command.identity) ?? {
        seen: 0,
        kept: new Map<number, InheritedCommand>(),
      };
      this.#byIdentity.set(command.identity, same);
      same.kept.set(command.occurrence, command);
    }
  }

  /** Returns true if the command is kept. Call it once for each command, in journal order. */
  count(command: Command): boolean {
    const call = callIdentity(command);
    if (call !== undefined && this.#byPayload.has(call)) this.#next(commandBodyHash(command, call));
    const [byOrder, byPayload] = [this.#next(commandIdentity(command)), this.#next(commandBodyHash(command))];
    if (byOrder !== undefined && command.type === MessageType.Run)
      this.#steps.set(command.completionId, byOrder);
    if (byOrder !== undefined) this.#expected.delete(byOrder);
    return (byOrder ?? byPayload) !== undefined;
  }

  /**
   * Gives a new command the stored payload of the original's command with an equal value, because a randomized codec encodes that
   * value differently now. The hashes then match: here, in the engine, and in the plan of a later restart. Call it before `count`.
   * Returns an error if the command may repeat one whose payload cannot be compared.
   */
  reusePayload(
    command: Command,
    codec: Environment["codec"],
    listLocation: (name: string) => ValuePlace,
  ): PauseError | undefined {
    const identity = commandIdentity(command) ?? callIdentity(command);
    const originals = identity === undefined ? undefined : this.#byPayload.get(identity);
    const [payload, ...others] = commandPayload(command);
    if (originals === undefined || payload === undefined || command.undoes !== undefined) return undefined;
    if (this.#isNext(identity) || this.#isNext(commandBodyHash(command, identity))) return undefined;
    const location = payloadLocation(command, listLocation);
    if (location === undefined) return undefined;
    const plaintextOf = (bytes: Uint8Array): string =>
      encodeBase64(encodeValue(codec.decode(bytes, location), "the value"));
    let [plaintext, problem]: Array<string | undefined> = [];
    for (const original of originals) {
      if ((this.#byIdentity.get(original.identity)?.seen ?? 0) > original.occurrence) continue;
      if (original.value === undefined) {
        problem = "The server did not supply the original's value.";
        continue;
      }
      // The server supplies only the payloads of commands with one item.
      if (others.length > 0) continue;
      const stored = (): Uint8Array => decodeBase64(original.value ?? "") ?? new Uint8Array();
      try {
        plaintext ??= plaintextOf(payload);
        if (!this.#plaintexts.has(original)) this.#plaintexts.set(original, plaintextOf(stored()));
      } catch (error) {
        problem = error instanceof Error ? error.message : String(error);
        continue;
      }
      if (this.#plaintexts.get(original) !== plaintext) continue;
      Object.assign(command, payloadFields(command, stored()));
      return undefined;
    }
    if (problem === undefined) return undefined;
    return new PauseError(
      `The restart cannot tell whether a new ${location.kind} value repeats kept work. ${problem} ` +
        "If a key is missing, restore it and resume this invocation. " +
        "Otherwise, kill this invocation and restart it without --from, which repeats all of its work",
    );
  }

  #isNext(identity = ""): boolean {
    const same = this.#byIdentity.get(identity);
    return same?.kept.has(same.seen) === true;
  }

  /** Returns an error if a new step may be a kept step under another name, whose work it would repeat. */
  rejectRenamed(command: Command, failures: number): PauseError | undefined {
    const [expected] = this.#expected;
    const identity = commandIdentity(command) ?? "";
    if (
      expected === undefined ||
      failures > (expected.failuresBefore ?? 0) ||
      command.role === "repeatable" ||
      !identity.startsWith(USER_STEP) ||
      this.#byIdentity.has(identity)
    )
      return undefined;
    const [name, kept] = [command.name, expected.identity.slice(USER_STEP.length)].map((each) =>
      JSON.stringify(each),
    );
    return new PauseError(
      `The restart reached the new step ${name} before the kept step ${kept}. If that step was renamed, its work would be repeated. ` +
        `Run this invocation on the original's deployment. If the new step is different work, cancel this invocation, and restart it with --from failed --keep ${kept}`,
    );
  }

  #next(identity = ""): InheritedCommand | undefined {
    const same = this.#byIdentity.get(identity);
    return same?.kept.get(same.seen++);
  }

  /** Returns what is kept of a step whose command has been counted. */
  step(completionId: number): InheritedCommand | undefined {
    return this.#steps.get(completionId);
  }
}

/** Returns the location for which the command's payload was encoded. */
function payloadLocation(
  command: Command,
  listLocation: (name: string) => ValuePlace,
): ValuePlace | undefined {
  const scope = "scope" in command &&
    command.scope !== undefined &&
    command.scope !== "" && { scope: command.scope };
  switch (command.type) {
    case MessageType.Call:
    case MessageType.OneWayCall:
      return {
        kind: "input",
        service: command.service,
        handler: command.handler,
        key: command.key,
        ...scope,
      };
    case MessageType.EmitEvent:
      return { kind: "event", name: command.event, key: command.key, ...scope };
    case MessageType.WriteStream:
      return { kind: "stream", name: command.key, ...scope };
    case MessageType.AppendList:
      return listLocation(command.key);
    case MessageType.SendSignal:
      return { kind: "signal", invocationId: command.target, name: command.signalName ?? "" };
    case MessageType.CompleteAwakeable:
      return { kind: "awakeable", id: command.awakeableId };
    default:
      return undefined;
  }
}

/** The inverse of `commandPayload`. */
function payloadFields(command: Command, value: Uint8Array): object {
  if ("parameter" in command) return { parameter: value };
  if ("items" in command) return { items: [value] };
  return command.type === MessageType.EmitEvent ? { value } : { result: { kind: "value", value } };
}

/** Returns the result of a kept step at its new location. A codec can bind a value to its location, so it is encoded again. */
export function inheritedStepResult(
  { value, failure, origin }: InheritedCommand,
  codec: Environment["codec"],
  location: ValuePlace,
): Result {
  if (failure !== undefined) return { kind: "failure", failure };
  const bytes = value === undefined ? undefined : decodeBase64(value);
  if (value !== undefined && bytes === undefined) throw new Error("the kept result is not valid base64");
  if (bytes !== undefined && decodeOmittedResult(bytes) !== undefined) return { kind: "value", value: bytes };
  const decoded = bytes && codec.decode(bytes, origin === undefined ? location : { kind: "step", ...origin });
  return { kind: "value", value: codec.encode(decoded, "the kept result", location) };
}
