/**
 * Detects code changes that would give a handler other values than it has already used.
 *
 * `ctx.uuid`, `ctx.random`, `ctx.awakeable` and `ctx.signal` record no command. Their n-th call gets the n-th value, id or signal, so
 * an added or removed call shifts all later ones. A value can leave the handler only through a later command. So each command
 * records the positions that the handler has reached (`CommandMeta.positions`), and a replay compares them:
 *
 * | key                           | value                                                   | recorded                          |
 * | ----------------------------- | ------------------------------------------------------- | --------------------------------- |
 * | `uuid`, `random`, `awakeable` | number of calls                                         | with every command, unless zero   |
 * | `order`                       | hash of the order of the calls of `uuid` and `random`   | likewise, if both were called     |
 * | `names METHOD`                | the handler's `ValueNames` for it, separated by spaces  | from the second call, if changed  |
 * | `signal NAME`                 | number of signals of that name that waits have received | if changed                        |
 *
 * A sequence that the command does not mention is not compared: the invocation had used none of its values.
 */
import type { Header } from "@holdfast/protocol";

import { movedName, type Generator, type ValueNames } from "../definition/value-names.ts";
import type { Shift } from "./mismatch.ts";
import type { NamedSignals } from "./operations.ts";

const NAMES = "names ";
const SIGNAL = "signal ";
const FNV_PRIME = 0x01000193;

export class Positions {
  /** Some values were generated before a command of an SDK that did not record positions, and no later command has covered them. */
  hasUnverified = false;
  readonly #signals: NamedSignals;
  #calls: Record<Generator, number> | undefined = undefined;
  #order = 0;
  #names: ValueNames | undefined = undefined;
  /** The last `names` entry of the journal for each method. */
  #recordedNames: Map<string, string> | undefined = undefined;

  constructor(signals: NamedSignals) {
    this.#signals = signals;
  }

  /** Counts a call. `names` are those of the handler. */
  count(method: Generator, names: ValueNames): void {
    this.#calls ??= { uuid: 0, random: 0, awakeable: 0 };
    this.#calls[method] += 1;
    this.#names = names;
    if (method !== "awakeable") this.#order = Math.imul(this.#order ^ method.length, FNV_PRIME) >>> 0;
  }

  /** The positions for a new command, if there are any. */
  record(): readonly Header[] | undefined {
    const received = this.#signals.takeReceivedNames();
    if (this.#calls === undefined && received === undefined) return undefined;
    const positions: Header[] = [];
    for (const name of received ?? []) positions.push([SIGNAL + name, String(this.#signals.consumed(name))]);
    if (this.#calls === undefined) return positions;
    const { uuid, random } = this.#calls;
    if (uuid > 0 && random > 0) positions.push(["order", this.#order.toString(36)]);
    for (const [method, calls] of Object.entries(this.#calls)) {
      if (calls > 0) positions.push([method, String(calls)]);
      const names = calls < 2 ? undefined : this.#names?.get(method as Generator)?.join(" ");
      if (names === undefined || names === this.#recordedNames?.get(method)) continue;
      (this.#recordedNames ??= new Map()).set(method, names);
      positions.push([NAMES + method, names]);
    }
    return positions;
  }

  /** Compares the code with the positions of the recorded command that it has just issued again. */
  compare(positions: readonly Header[] | undefined, beganOnOlderSdk: boolean): Shift | undefined {
    this.#signals.takeReceivedNames();
    this.hasUnverified = positions === undefined && beganOnOlderSdk && this.#calls !== undefined;
    if (positions === undefined) return undefined;
    const recorded = new Map(positions);
    let shift = this.#otherCalls(recorded);
    for (const [key, value] of positions) {
      if (key.startsWith(SIGNAL)) shift ??= this.#signalLeft(key.slice(SIGNAL.length), Number(value));
      else if (key.startsWith(NAMES)) shift ??= this.#otherNames(key.slice(NAMES.length) as Generator, value);
    }
    return shift;
  }

  #otherCalls(recorded: ReadonlyMap<string, string>): Shift | undefined {
    // `uuid` and `random` take their values from one sequence.
    const methods: Generator[] = recorded.has("uuid") || recorded.has("random") ? ["uuid", "random"] : [];
    if (recorded.has("awakeable")) methods.push("awakeable");
    for (const method of methods) {
      const [before, now] = [Number(recorded.get(method) ?? 0), this.#calls?.[method] ?? 0];
      if (before === now) continue;
      return {
        change: `${now > before ? "adds" : "removes"} a call of ctx.${method}`,
        detail: `calls of ctx.${method} up to this command: ${before} recorded, ${now} now`,
        isReordered: false,
      };
    }
    const order = recorded.get("order");
    if (order === undefined || order === this.#order.toString(36)) return undefined;
    return {
      change: "calls ctx.uuid and ctx.random in a different order",
      detail: "both take their values from one sequence",
      isReordered: true,
    };
  }

  #otherNames(method: Generator, recorded: string): Shift | undefined {
    (this.#recordedNames ??= new Map()).set(method, recorded);
    const [before, now] = [recorded.split(" "), this.#names?.get(method) ?? []];
    const moved = movedName(before, now, this.#calls?.[method] ?? 0);
    if (moved === undefined) return undefined;
    return {
      change: `reorders the calls of ctx.${method}`,
      detail: `\`${moved}\` has changed places: the order was ${before.join(", ")}, and is ${now.join(", ")}`,
      isReordered: true,
    };
  }

  /**
   * A wait that is still open will take the signal. It can lag behind the first execution if another branch of the handler awaits
   * something that is not from `ctx`.
   */
  #signalLeft(name: string, before: number): Shift | undefined {
    const now = this.#signals.consumed(name);
    if (now >= before || this.#signals.isAwaited(name)) return undefined;
    return {
      change: "removes a wait for a signal",
      detail: `signals ${JSON.stringify(name)} received up to this command: ${before} recorded, ${now} now`,
      isReordered: false,
    };
  }
}
