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
import type { Command, HeaderPair } from "@holdfast/protocol";

import type { AwaitedNotification } from "./durable-operations.ts";
import type { CallOrderDiff } from "./journal-mismatch.ts";
import type { NamedSignalDispatcher } from "./named-signals.ts";

/**
 * Counts the calls to one `ctx` method whose results depend on their order, and checks the names that the handler gives them.
 * A name may be added or removed. It may not change, or move to another position.
 */
class CallSequence {
  calls = 0;
  readonly #method: string;
  /** The number of calls before the last command. */
  #callsBefore = 0;
  /** The names of the calls since the last command, by 1-based position. */
  #names: Map<number, string> | undefined = undefined;
  /** The names that only the code, or only the journal, has at some position. A name in both sets has moved. */
  #unmatched: { readonly added: Set<string>; readonly removed: Set<string> } | undefined = undefined;

  constructor(method: string) {
    this.#method = method;
  }

  count(name: string | undefined): void {
    this.calls += 1;
    if (name !== undefined) (this.#names ??= new Map()).set(this.calls, name);
  }

  /** Appends the entries that a new command must record. */
  record(positions: HeaderPair[]): void {
    positions.push([this.#method, String(this.calls)]);
    for (const [position, name] of this.#takeNames() ?? []) positions.push([this.#keyOf(position), name]);
  }

  /** Compares the names of the calls since the last command with the entries of the next recorded command. */
  compare(recorded: ReadonlyMap<string, string>): CallOrderDiff | undefined {
    const first = this.#callsBefore + 1;
    const names = this.#takeNames();
    for (let position = first; position <= this.calls; position++) {
      const [before, now] = [recorded.get(this.#keyOf(position)), names?.get(position)];
      if (before === now || this.#accepts(before, now)) continue;
      return {
        change: `reorders or renames the calls to ctx.${this.#method}`,
        detail: `call ${position}: ${format(before)} recorded, ${format(now)} now`,
        isReordered: true,
      };
    }
    return undefined;
  }

  #accepts(before: string | undefined, now: string | undefined): boolean {
    if (before !== undefined && now !== undefined) return false;
    const { added, removed } = (this.#unmatched ??= { added: new Set(), removed: new Set() });
    const name = before ?? now ?? "";
    (before === undefined ? added : removed).add(name);
    return !(added.has(name) && removed.has(name));
  }

  #takeNames(): ReadonlyMap<number, string> | undefined {
    const names = this.#names;
    this.#names = undefined;
    this.#callsBefore = this.calls;
    return names;
  }

  #keyOf(position: number): string {
    return `${this.#method} ${position}`;
  }
}

function format(name: string | undefined): string {
  return name === undefined ? "no name" : JSON.stringify(name);
}

/** The methods of `ctx` whose result depends on the number of earlier calls. */
type Method = "uuid" | "random" | "awakeable";

/** A difference that does not fail an attempt, but prevents a replay check from reporting the code as compatible. */
export type InconclusiveChange =
  /**
   * Values were generated before a command that an older SDK recorded without positions, and no later command has positions
   * to compare them with.
   */
  { readonly kind: "older-sdk" } | { readonly kind: "undo-removed"; readonly step: string };

const RACE = "race";
const SIGNAL = "signal ";
/**
 * Marks the first command after a wait has received a signal or an event that, for an SDK of release 0.6, a loser of `Promise.race` consumes. That
 * SDK reads the entry as a signal that the code did not wait for, and reports a mismatch instead of continuing with another signal.
 */
const RECOVERED_SIGNAL = `${SIGNAL}(kept from a lost Promise.race by a newer SDK)`;
const FNV_PRIME = 0x01000193;

export class CallPositions {
  readonly #signals: NamedSignalDispatcher;
  #methods: Map<Method, CallSequence> | undefined = undefined;
  #order = 0;
  /** The winners of the races since the last command. */
  #winners: string[] | undefined = undefined;
  #hasRecoveredSignal = false;
  #inconclusive: InconclusiveChange | undefined = undefined;
  #hasUncounted = false;

  constructor(signals: NamedSignalDispatcher) {
    this.#signals = signals;
  }

  get doubt(): InconclusiveChange | undefined {
    return this.#inconclusive ?? (this.#hasUncounted ? { kind: "older-sdk" } : undefined);
  }

  /** The number of UUIDs and random numbers so far. */
  get randomValues(): number {
    return this.#calls("uuid") + this.#calls("random");
  }

  get hasAwakeables(): boolean {
    return this.#calls("awakeable") > 0;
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

  signalRecovered(): void {
    this.#hasRecoveredSignal = true;
  }

  /** Returns the positions for a new command, if there are any. */
  record(): readonly HeaderPair[] | undefined {
    const received = this.#signals.takeReceivedNames();
    const winner = this.#winners?.at(-1);
    this.#winners = undefined;
    if ((this.#methods ?? received ?? winner) === undefined) return undefined;
    const positions: HeaderPair[] = winner === undefined ? [] : [[RACE, winner]];
    for (const name of received ?? []) positions.push([SIGNAL + name, String(this.#signals.consumed(name))]);
    if (this.#hasRecoveredSignal && received !== undefined) {
      positions.push([RECOVERED_SIGNAL, "1"]);
      this.#hasRecoveredSignal = false;
    }
    if (this.#calls("uuid") > 0 && this.#calls("random") > 0)
      positions.push(["order", this.#order.toString(36)]);
    for (const sequence of this.#methods?.values() ?? []) sequence.record(positions);
    return positions;
  }

  /** Compares the current positions with those of the recorded command that the code has just reissued. */
  compare(recorded: Command, command: Command, beganOnOlderSdk: boolean): CallOrderDiff | undefined {
    const { positions, hasNoUndo, name = "" } = recorded;
    this.#signals.takeReceivedNames();
    const winners = this.#winners;
    this.#winners = undefined;
    this.#hasUncounted = positions === undefined && beganOnOlderSdk && this.#methods !== undefined;
    if (command.hasNoUndo === true && hasNoUndo !== true && !beganOnOlderSdk)
      this.#inconclusive ??= { kind: "undo-removed", step: name };
    if (recorded.hasUndo === true && command.hasUndo !== true && "handler" in command)
      this.#inconclusive ??= { kind: "undo-removed", step: `${command.service}/${command.handler}` };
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
      else if (key === RECOVERED_SIGNAL) this.#hasRecoveredSignal = false;
      else if (key.startsWith(SIGNAL))
        shift ??= this.#unconsumedSignal(
          key.slice(SIGNAL.length),
          Number(value),
          entries.has(RECOVERED_SIGNAL),
        );
    }
    return shift;
  }

  #calls(method: Method): number {
    return this.#methods?.get(method)?.calls ?? 0;
  }

  #otherCalls(recorded: ReadonlyMap<string, string>): CallOrderDiff | undefined {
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
   * non-`ctx` promise. With `isExact`, an additional signal is also reported, because a loser has then kept its signal.
   */
  #unconsumedSignal(name: string, before: number, isExact: boolean): CallOrderDiff | undefined {
    const now = this.#signals.consumed(name);
    if (now > before ? !isExact : now === before || this.#signals.isAwaited(name)) return undefined;
    return {
      change: now > before ? "consumes a signal that a lost race had kept" : "removes a wait for a signal",
      detail: `${JSON.stringify(name)} signals received up to this command: ${before} recorded, ${now} now`,
      isReordered: false,
    };
  }
}
