/**
 * Detects state that a restart cannot safely reuse. A restart replays the state values that the old invocation read, and
 * repeats the writes that followed the kept commands. Either can produce values that the handler does not expect.
 */
import { objectKeyOf, type ObjectRow, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { UnsafeRestart, type History, type Step } from "./history.ts";
import { ListCheck } from "./list-check.ts";

export class StateCheck {
  /** The current values of the entries that the handler used. A copy, so that a plan is based on one version of the state. */
  readonly #state = new Map<string, Uint8Array | undefined>();
  /** True if another invocation held the lock that the handler needs. */
  readonly isLocked: boolean;
  /** The reads and writes of each state entry, by name and in order. */
  readonly #uses = new Map<string, Step[]>();
  readonly #lists: ListCheck;

  constructor(tables: Tables, { row, steps }: History) {
    const object = row.target.kind === "plain" ? undefined : tables.objects.get(objectKeyOf(row.target));
    this.isLocked = row.target.kind === "exclusive" && object?.holder !== undefined;
    this.#lists = new ListCheck(tables, object, steps);
    for (const step of steps) {
      const { command } = step;
      if (command.type === MessageType.ClearAllState) for (const uses of this.#uses.values()) uses.push(step);
      if (!(isRead(step) || isWrite(step)) || !("key" in command)) continue;
      const uses = this.#uses.get(command.key) ?? [];
      this.#uses.set(command.key, uses);
      uses.push(step);
      this.#state.set(command.key, object?.state.get(command.key));
    }
  }

  get isUsed(): boolean {
    return this.#uses.size > 0 || this.#lists.isUsed;
  }

  /** Returns true if every check has the same result for `object`. A value may change, unless it matches one in the journal. */
  isValidFor(object: Readonly<ObjectRow> | undefined): boolean {
    for (const [name, uses] of this.#uses) {
      const current = object?.state.get(name);
      if (this.#holds(name, current)) continue;
      const values = uses.map(({ command, value }) =>
        command.type === MessageType.SetState ? command.value : value,
      );
      if (values.some((value) => this.#holds(name, value) || areEqual(current, value))) return false;
    }
    return this.#lists.isValidFor(object);
  }

  /**
   * Returns the first command that must be reissued. This is either a read of an entry that other invocations have since
   * changed, or a write that the handler reversed after position `since`. With `rereads`, every entry counts as changed.
   */
  firstOutdated(since: number, rereads: boolean): Step | undefined {
    const found = [...this.#uses].map(([name, uses]) => {
      const writes = uses.filter(isWrite);
      if (writes.length === 0) return uses.find(({ value }) => rereads || !this.#holds(name, value));
      const last = writes.at(-1);
      const matters = uses.some(isRead) || last?.command.type !== MessageType.SetState;
      return matters && (last?.issuedAt ?? 0) > since
        ? writes.findLast(({ issuedAt }) => issuedAt < since)
        : undefined;
    });
    found.push(...this.#lists.outdatedReads(since, rereads));
    return found.filter((step) => step !== undefined).toSorted((a, b) => a.index - b.index)[0];
  }

  /** Throws if the reissued commands would apply an update twice, or overwrite later writes by other invocations. */
  requireRepeatable(isRepeated: (step: Step) => boolean): void {
    this.#lists.requireRepeatable(isRepeated);
    for (const [name, uses] of this.#uses) {
      const repeated = uses.filter(isRepeated);
      const [first] = repeated;
      if (first === undefined || !repeated.some(isWrite) || !uses.some(isRead)) continue;
      const last = uses.findLast(isWrite)?.command;
      const expected = isRead(first)
        ? first.value
        : last?.type === MessageType.SetState
          ? last.value
          : undefined;
      if (!this.#holds(name, expected))
        throw new UnsafeRestart(
          `it would write the state \`${name}\` again, but that state has changed since the original run`,
        );
    }
  }

  #holds(name: string, value: Uint8Array | undefined): boolean {
    return areEqual(this.#state.get(name), value);
  }
}

function areEqual(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one === undefined || other === undefined ? one === other : Buffer.compare(one, other) === 0;
}

export function isRead({ command: { type } }: Step): boolean {
  return type === MessageType.GetEagerState || type === MessageType.GetLazyState;
}

export function isWrite({ command: { type } }: Step): boolean {
  return (
    type === MessageType.SetState || type === MessageType.ClearState || type === MessageType.ClearAllState
  );
}
