import { decodeListSlice, MessageType, type ListSlice, type NotificationResult } from "@holdfast/protocol";

import { LIST_READ_OPTION_KEYS } from "../definition/option-names.ts";
import { describeArg, UsageError } from "../errors.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import { watchPromise } from "../replay/development/unconsumed-handles.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { CachedListItem, type CachedListRange } from "../replay/list-cache.ts";
import { checkCtxOptions } from "../replay/option-checks.ts";
import { readVoidResult } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { List, ListRead } from "../stream-types.ts";

type Selection = { readonly from: number; readonly isFromEnd: boolean; readonly limit: number };

export class StateList implements List {
  readonly #session: HandlerSession;
  readonly #name: string;
  readonly #location: ValuePlace;
  readonly clear: () => void;

  constructor(session: HandlerSession, name: string, clear: () => void) {
    this.clear = clear;
    this.#session = session;
    this.#name = name;
    this.#location = session.values.keyed("list", name);
  }

  append(...values: readonly unknown[]): void {
    const session = this.#session;
    session.assertOutsideStep("list.append");
    const what = `item of the list ${JSON.stringify(this.#name)}`;
    const items = values.map((value) => session.values.encodeArgument(value, what, this.#location));
    session.issue({ type: MessageType.AppendList, key: this.#name, items }, this.append);
  }

  read(options?: ListRead): Promise<unknown[]> {
    this.#session.assertOutsideStep("list.read");
    checkCtxOptions(this.#session, options, LIST_READ_OPTION_KEYS, "list.read");
    const { listCache } = this.#session.environment;
    const key = JSON.stringify(this.#location);
    // The engine omits the items of this range, so the read keeps it even if the cache drops it in the meantime.
    const cached = listCache.get(key);
    const decode = (bytes: Uint8Array): unknown => this.#session.values.decode(bytes, this.#location, false);
    const read = (range: ListSlice): unknown[] => {
      const { from, to, hash } = range;
      const known = cached?.items.slice(from - cached.from, to - range.items.length - cached.from) ?? [];
      const received = range.items.map((bytes) => new CachedListItem(bytes, decode));
      const items = received.length < to - from ? [...known, ...received] : received;
      if (received.length > 0) listCache.set(key, { from, hash, items });
      return items.map((item) => item.copy(decode));
    };
    return this.#request(parseSelection(options), cached, read, this.read);
  }

  length(): Promise<number> {
    this.#session.assertOutsideStep("list.length");
    return this.#request(
      { from: 0, isFromEnd: false, limit: 0 },
      undefined,
      ({ length }) => length,
      this.length,
    );
  }

  #request<Value>(
    selection: Selection,
    cached: CachedListRange | undefined,
    read: (range: ListSlice) => Value,
    entry: StackCutoffFn,
  ): Promise<Value> {
    const { from: cachedFrom = 0, hash: cachedHash = 0, items = [] } = cached ?? {};
    const cache = { cachedFrom, cachedTo: cachedFrom + items.length, cachedHash };
    const build = (completionId: number) =>
      ({ type: MessageType.ReadList, key: this.#name, ...selection, ...cache, completionId }) as const;
    const reader = (result: NotificationResult): Value => {
      if (result.kind !== "value") return readVoidResult(result) as never;
      const value = read(decodeListSlice(result.value));
      this.#session.received?.addList(this.#name, value);
      return value;
    };
    const { promise } = this.#session.request("state", this.#name, build, reader, entry);
    return watchPromise(this.#session, promise, entry, "ctx.state.list", this.#name);
  }
}

function parseSelection(options: ListRead | undefined): Selection {
  if (options !== undefined && typeof options !== "object")
    throw new UsageError(`list.read takes options such as { last: 20 }, but got ${describeArg(options)}.`);
  const [from, limit, last] = [
    parseCount(options, "from"),
    parseCount(options, "limit"),
    parseCount(options, "last"),
  ];
  if (last === undefined)
    return { from: from ?? 0, isFromEnd: false, limit: limit ?? Number.MAX_SAFE_INTEGER };
  if ((from ?? limit) === undefined) return { from: last, isFromEnd: true, limit: last };
  throw new UsageError("list.read takes either last, or from and limit.");
}

function parseCount(options: ListRead | undefined, name: keyof ListRead): number | undefined {
  const count = options?.[name] ?? undefined;
  if (count === undefined || (Number.isSafeInteger(count) && count >= 0)) return count;
  throw new UsageError(
    `The option ${name} of list.read must be a non-negative integer, but is ${describeArg(count)}.`,
  );
}
