/**
 * Detects state that a restart cannot safely reuse. A restart replays the state values that the old invocation read, and
 * repeats the writes that followed the kept commands. Either can produce values that the handler does not expect.
 */
import { objectKeyOf, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { UnsafeRestart, type History, type Step } from "./history.ts";

export class StateCheck {
  readonly #state: ReadonlyMap<string, Uint8Array> | undefined;
  /** The reads and writes of each state entry, by name and in order. */
  readonly #uses = new Map<string, Step[]>();

  constructor(tables: Tables, { row, steps }: History) {
    this.#state = tables.objects.get(objectKeyOf(row.target))?.state;
    for (const step of steps) {
      const { command } = step;
      if (command.type === MessageType.ClearAllState) for (const uses of this.#uses.values()) uses.push(step);
      if (!(isRead(step) || isWrite(step)) || !("key" in command)) continue;
      const uses = this.#uses.get(command.key) ?? [];
      this.#uses.set(command.key, uses);
      uses.push(step);
    }
  }

  /**
   * Returns the first command that must be reissued. This is either a read of an entry that other invocations have since
   * changed, or a write that the handler reversed after position `since`.
   */
  firstOutdated(since: number): Step | undefined {
    const found = [...this.#uses].map(([name, uses]) => {
      const writes = uses.filter(isWrite);
      if (writes.length === 0) return uses.find(({ value }) => !this.#holds(name, value));
      const last = writes.at(-1);
      const matters = uses.some(isRead) || last?.command.type !== MessageType.SetState;
      return matters && (last?.issuedAt ?? 0) > since
        ? writes.findLast(({ issuedAt }) => issuedAt < since)
        : undefined;
    });
    return found.filter((step) => step !== undefined).toSorted((a, b) => a.index - b.index)[0];
  }

  /** Throws if the reissued commands would apply an update twice, or overwrite later writes by other invocations. */
  requireRepeatable(isRepeated: (step: Step) => boolean): void {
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
    const present = this.#state?.get(name);
    return present === undefined || value === undefined
      ? present === value
      : Buffer.compare(present, value) === 0;
  }
}

function isRead({ command: { type } }: Step): boolean {
  return type === MessageType.GetEagerState || type === MessageType.GetLazyState;
}

export function isWrite({ command: { type } }: Step): boolean {
  return (
    type === MessageType.SetState || type === MessageType.ClearState || type === MessageType.ClearAllState
  );
}
