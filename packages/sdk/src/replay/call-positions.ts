/**
 * Detects code changes that would give a handler different values from those it has already used.
 *
 * `ctx.uuid`, `ctx.random`, `ctx.awakeable` and `ctx.signal` record no command. Their n-th call gets the n-th value, id or
 * signal, so an added or removed call shifts all later ones. A value can leave the handler only through a later command.
 * Each command therefore records the positions that the handler has reached (`CommandMeta.positions`), and a replay compares
 * them:
 *
 * | key                           | value                                       | recorded                          |
 * | ----------------------------- | ------------------------------------------- | --------------------------------- |
 * | `uuid`, `random`, `awakeable` | number of calls                             | with every command, unless zero   |
 * | `order`                       | hash of the order of `uuid`/`random` calls  | likewise, if both were called     |
 * | `METHOD N`                    | name of the N-th call, if it has one        | with the next command             |
 * | `signal NAME`                 | number of received signals with that name   | if changed                        |
 * | `race`                        | winner of the last `ctx.race`               | with the next command             |
 *
 * A sequence that the command does not mention is not compared, because the invocation had not used any of its values.
 * Other keys are ignored. These include `labels METHOD`, which older SDKs derived from source text and still interpret.
 */
import type { Command, Header } from "@holdfast/protocol";

import { CallSequence } from "./call-sequence.ts";
import type { PositionShift } from "./journal-mismatch.ts";
import type { NamedSignals } from "./named-signals.ts";
import type { AwaitedNotification } from "./operations.ts";

/** The methods of `ctx` whose result depends on the number of earlier calls. */
type Method = "uuid" | "random" | "awakeable";

/** A difference that does not fail an attempt, but prevents a replay check from reporting the code as compatible. */
export type InconclusiveReason =
  /**
   * Values were generated before a command that an older SDK recorded without positions, and no later command has positions
   * to compare them with.
   */
  { readonly kind: "older-sdk" } | { readonly kind: "undo-removed"; readonly step: string };

const RACE = "race";
const SIGNAL = "signal ";
const FNV_PRIME = 0x01000193;

export class CallPositions {
  readonly #signals: NamedSignals;
  #methods: Map<Method, CallSequence> | undefined = undefined;
  #order = 0;
  /** The winners of the races since the last command. */
  #winners: string[] | undefined = undefined;
  #doubt: InconclusiveReason | undefined = undefined;
  #hasUncounted = false;

  constructor(signals: NamedSignals) {
    this.#signals = signals;
  }

  get doubt(): InconclusiveReason | undefined {
    return this.#doubt ?? (this.#hasUncounted ? { kind: "older-sdk" } : undefined);
  }

  count(method: Method, name: string | undefined): void {
    const methods = (this.#methods ??= new Map<Method, CallSequence>());
    if (!methods.has(method)) methods.set(method, new CallSequence(method));
    methods.get(method)?.count(name);
    // The name length identifies the method, because "uuid" and "random" differ in length.
    if (method !== "awakeable") this.#order = Math.imul(this.#order ^ method.length, FNV_PRIME) >>> 0;
  }

  raceWon(winner: AwaitedNotification): void {
    const name =
      winner.kind === "completion"
        ? `operation ${winner.id}`
        : winner.kind === "signal"
          ? `awakeable ${winner.index}`
          : JSON.stringify(winner.name);
    (this.#winners ??= []).push(name);
  }

  /** Returns the positions for a new command, if there are any. */
  record(): readonly Header[] | undefined {
    const received = this.#signals.takeReceivedNames();
    const winner = this.#winners?.at(-1);
    this.#winners = undefined;
    if ((this.#methods ?? received ?? winner) === undefined) return undefined;
    const positions: Header[] = winner === undefined ? [] : [[RACE, winner]];
    for (const name of received ?? []) positions.push([SIGNAL + name, String(this.#signals.consumed(name))]);
    if (this.#calls("uuid") > 0 && this.#calls("random") > 0)
      positions.push(["order", this.#order.toString(36)]);
    for (const sequence of this.#methods?.values() ?? []) sequence.record(positions);
    return positions;
  }

  /** Compares the current positions with those of the recorded command that the code has just reissued. */
  compare(recorded: Command, command: Command, beganOnOlderSdk: boolean): PositionShift | undefined {
    const { positions, hasNoUndo, name = "" } = recorded;
    this.#signals.takeReceivedNames();
    const winners = this.#winners;
    this.#winners = undefined;
    this.#hasUncounted = positions === undefined && beganOnOlderSdk && this.#methods !== undefined;
    if (command.hasNoUndo === true && hasNoUndo !== true && !beganOnOlderSdk)
      this.#doubt ??= { kind: "undo-removed", step: name };
    if (positions === undefined) return undefined;
    const entries = new Map(positions);
    let shift = this.#otherCalls(entries);
    // If a command does not mention a method, the earlier calls are recorded with a later command.
    for (const [method, sequence] of this.#methods ?? [])
      if (entries.has(method)) shift ??= sequence.compare(entries);
    for (const [key, value] of positions) {
      if (key === RACE && winners?.includes(value) === false)
        shift ??= {
          change: "changes the winner of a ctx.race",
          detail: `${value} recorded, ${winners.at(-1)} now`,
          isReordered: false,
        };
      else if (key.startsWith(SIGNAL))
        shift ??= this.#unconsumedSignal(key.slice(SIGNAL.length), Number(value));
    }
    return shift;
  }

  #calls(method: Method): number {
    return this.#methods?.get(method)?.calls ?? 0;
  }

  #otherCalls(recorded: ReadonlyMap<string, string>): PositionShift | undefined {
    // `uuid` and `random` take their values from one sequence.
    const methods: Method[] = recorded.has("uuid") || recorded.has("random") ? ["uuid", "random"] : [];
    if (recorded.has("awakeable")) methods.push("awakeable");
    for (const method of methods) {
      const [before, now] = [Number(recorded.get(method) ?? 0), this.#calls(method)];
      if (before === now) continue;
      return {
        change: `${now > before ? "adds" : "removes"} a call to ctx.${method}`,
        detail: `calls to ctx.${method} up to this command: ${before} recorded, ${now} now`,
        isReordered: false,
      };
    }
    const order = recorded.get("order");
    if (order === undefined || order === this.#order.toString(36)) return undefined;
    return {
      change: "calls ctx.uuid and ctx.random in a different order",
      detail: "both methods draw values from the same sequence",
      isReordered: true,
    };
  }

  /**
   * Reports a signal that the code no longer consumes. A signal with a pending wait is not reported, because that wait will
   * consume it. A replay can consume a signal later than the original run did if another branch of the handler awaits a
   * non-`ctx` promise.
   */
  #unconsumedSignal(name: string, before: number): PositionShift | undefined {
    const now = this.#signals.consumed(name);
    if (now >= before || this.#signals.isAwaited(name)) return undefined;
    return {
      change: "removes a wait for a signal",
      detail: `${JSON.stringify(name)} signals received up to this command: ${before} recorded, ${now} now`,
      isReordered: false,
    };
  }
}
