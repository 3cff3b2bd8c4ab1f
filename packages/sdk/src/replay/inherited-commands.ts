/** Recognizes the commands that a restart keeps beyond its copied journal. See `InheritedCommand`. */
import {
  decodeBase64,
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

  constructor(commands: readonly InheritedCommand[]) {
    this.#expected = new Set(commands.filter(({ failuresBefore }) => failuresBefore !== undefined));
    for (const command of commands) {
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
    const [byOrder, byPayload] = [this.#next(commandIdentity(command)), this.#next(commandBodyHash(command))];
    if (byOrder !== undefined && command.type === MessageType.Run)
      this.#steps.set(command.completionId, byOrder);
    if (byOrder !== undefined) this.#expected.delete(byOrder);
    return (byOrder ?? byPayload) !== undefined;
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

/** Returns the result of a kept step at its new location. A codec can bind a value to its location, so it is encoded again. */
export function inheritedStepResult(
  { value, failure, origin }: InheritedCommand,
  codec: Environment["codec"],
  location: ValuePlace,
): Result {
  if (failure !== undefined) return { kind: "failure", failure };
  const bytes = value === undefined ? undefined : decodeBase64(value);
  if (value !== undefined && bytes === undefined) throw new Error("the kept result is not valid base64");
  const decoded = bytes && codec.decode(bytes, origin === undefined ? location : { kind: "step", ...origin });
  return { kind: "value", value: codec.encode(decoded, "the kept result", location) };
}
