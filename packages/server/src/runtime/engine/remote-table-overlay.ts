/** A view of the tables in which the copied invocations of other partitions appear to be local. */

import { toObjectRowKey, type Invocation, type Tables } from "@holdfast/engine";

import type { EngineAccess } from "./engine-access.ts";
import {
  readRemoteInvocations,
  type RemoteVirtualObject,
  type RemoteInvocation,
  type RemoteReadLevel,
} from "./remote-invocations.ts";

export class RemoteTableOverlay {
  /** Only `invocations.get`, `objects.get` and `journalPart` return copies. */
  readonly tables: Tables;
  /** The remote IDs that were looked up without a copy. Such a lookup returns undefined. */
  readonly missing = new Set<string>();
  bytes = 0;
  readonly #engine: EngineAccess;
  readonly #copies = new Map<string, RemoteInvocation>();
  readonly #objects = new Map<string, RemoteVirtualObject>();

  /** `onRead` is called for each row that is looked up. */
  constructor(engine: EngineAccess, onRead?: (row: Readonly<Invocation>) => void) {
    const { tables } = engine;
    this.#engine = engine;
    const get = (id: string): Readonly<Invocation> | undefined => {
      const isLocal = tables.partitions.remoteOwnerOf(id) === undefined;
      if (!isLocal && !this.#copies.has(id)) this.missing.add(id);
      const row = isLocal ? tables.invocations.get(id) : this.#copies.get(id)?.row;
      if (row !== undefined) onRead?.(row);
      return row;
    };
    this.tables = overriding(tables, {
      invocations: overriding(tables.invocations, { get }),
      objects: overriding(tables.objects, {
        get: (key) => this.#objects.get(key) ?? tables.objects.get(key),
      }),
      partitions: overriding(tables.partitions, { remoteOwnerOf: () => undefined }),
      journalPart: (row, index) => {
        const entries = this.#copies.get(row.id)?.journal;
        return entries === undefined ? tables.journalPart(row, index) : { first: 0, entries };
      },
    });
  }

  /** Copies the remote invocations among `ids`, or refreshes their copies. Stops once the copies exceed `bytesMax`. */
  async load(ids: readonly string[], detail: RemoteReadLevel, bytesMax = Infinity): Promise<void> {
    for await (const copy of readRemoteInvocations(this.#engine, ids, detail)) {
      const { id, row, object, bytes } = copy;
      this.bytes += bytes - (this.#copies.get(id)?.bytes ?? 0);
      this.#copies.set(id, copy);
      if (row !== undefined && object !== undefined) this.#objects.set(toObjectRowKey(row.target), object);
      if (this.bytes > bytesMax) return;
    }
  }
}

/** A proxy is needed, because the methods of the tables use private fields. */
function overriding<Target extends object>(target: Target, members: Partial<Target>): Target {
  return new Proxy(target, {
    get: (_, name) => {
      if (Object.hasOwn(members, name)) return members[name as keyof Target];
      const member: unknown = Reflect.get(target, name, target);
      return typeof member === "function" ? (member.bind(target) as unknown) : member;
    },
  });
}
