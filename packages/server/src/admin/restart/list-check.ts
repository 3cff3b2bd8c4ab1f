/**
 * Detects lists that a restart cannot safely reuse. Unlike a state write, an append is never safe to repeat. A kept read
 * replays the items that the list had at that time.
 */
import { listsOf, type ObjectRow, type Tables } from "@holdfast/engine";
import { decodeListRange, MessageType } from "@holdfast/protocol";

import type { CopiedObject } from "../../engine/remote-invocations.ts";
import { UnsafeRestart, type Step } from "./history.ts";

/** The ID and the length of a list identify its items, because a list only grows. */
type Version = `${number}/${number}`;

export class ListCheck {
  readonly #tables: Tables;
  /** The reads, appends and deletions of each list, by name and in order. */
  readonly #uses = new Map<string, Step[]>();
  readonly #versions: (name: string) => Version;

  constructor(tables: Tables, object: Readonly<ObjectRow> | undefined, steps: readonly Step[]) {
    this.#tables = tables;
    this.#versions = versionsIn(tables, object);
    // A deletion does not say whether its name is a list, and the handler may delete a list that it has never used.
    for (const name of object?.lists?.keys() ?? []) this.#uses.set(name, []);
    for (const step of steps) {
      const { command } = step;
      if (command.type === MessageType.ClearAllState) for (const uses of this.#uses.values()) uses.push(step);
      else if (command.type === MessageType.ClearState) this.#uses.get(command.key)?.push(step);
      else if (command.type === MessageType.AppendList || command.type === MessageType.ReadList) {
        const uses = this.#uses.get(command.key) ?? [];
        this.#uses.set(command.key, uses);
        uses.push(step);
      }
    }
  }

  /** True if a plan depends on the current items of a list. */
  get isUsed(): boolean {
    return [...this.#uses.values()].some((uses) => uses.some(readsList));
  }

  /** Returns true if the same reads are outdated for `object`. */
  isValidFor(object: Readonly<ObjectRow> | undefined): boolean {
    const current = versionsIn(this.#tables, object);
    return [...this.#uses].every(([name, uses]) =>
      uses
        .map(versionRead)
        .every((version) => (version === current(name)) === (version === this.#versions(name))),
    );
  }

  /**
   * Returns, for each list that has changed, the first read that can be reissued without repeating a write. Throws if the
   * handler deleted its own items after position `since`, because the kept appends would not restore them.
   */
  outdatedReads(since: number, rereads: boolean): readonly Step[] {
    return [...this.#uses].flatMap(([name, uses]) => {
      const lastWrite = uses.findLast((step) => !readsList(step) && step.issuedAt < since);
      if (lastWrite !== undefined && appends(lastWrite) && uses.slice(uses.indexOf(lastWrite)).some(clears))
        throw new UnsafeRestart(`the handler cleared the list \`${name}\` after its failure`);
      const isOutdated = (step: Step): boolean =>
        readsList(step) && (rereads || versionRead(step) !== this.#versions(name));
      return uses.find((step) => step.index > (lastWrite?.index ?? 0) && isOutdated(step)) ?? [];
    });
  }

  /** Throws if the reissued commands would append items twice, or delete items that were appended since. */
  requireRepeatable(isRepeated: (step: Step) => boolean): void {
    for (const [name, uses] of this.#uses) {
      const write = uses.find((step) => !readsList(step) && isRepeated(step));
      if (write !== undefined)
        throw new UnsafeRestart(
          `it would ${appends(write) ? "append to" : "clear"} the list \`${name}\` a second time`,
        );
    }
  }
}

function versionsIn(tables: Tables, object: Readonly<ObjectRow> | undefined): (name: string) => Version {
  const versions = new Map<string, Version>();
  const lists = (object as Partial<CopiedObject> | undefined)?.listRows ?? listsOf(tables, object);
  for (const [name, { id, next }] of lists) versions.set(name, `${id}/${next}`);
  return (name) => versions.get(name) ?? "0/0";
}

function versionRead(step: Step): Version | undefined {
  if (!readsList(step) || step.value === undefined) return undefined;
  const { list, length } = decodeListRange(step.value);
  return `${list}/${length}`;
}

export function readsList({ command }: Step): boolean {
  return command.type === MessageType.ReadList;
}

export function appends({ command }: Step): boolean {
  return command.type === MessageType.AppendList;
}

function clears(step: Step): boolean {
  return !readsList(step) && !appends(step);
}
