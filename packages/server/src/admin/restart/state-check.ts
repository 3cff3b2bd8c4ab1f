/**
 * A restart replays the state that the old invocation read, and writes again what it wrote behind the kept commands. This finds where
 * that would give other values than the handler expects.
 */
import { objectKeyOf, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { UnsafeRestart, type History, type Step } from "./history.ts";

export class StateCheck {
  readonly #state: ReadonlyMap<string, Uint8Array> | undefined;
  /** Reads and writes by the name of their entry, in order. */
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
   * The first command that has to be issued again: the read of an entry that others have changed since, or the write that the handler
   * took back from position `since` on.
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

  /** Throws if the commands that are issued again would count something twice, or overwrite what others have written since. */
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
          `it would change the state \`${name}\` again, which is no longer what it was then`,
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
