/** Implements `ctx.state`. Values that were sent with the attempt are read from memory. Other values are fetched or read lazily. */
import { type EagerStateRead, type FetchedStateMessage, MessageType } from "@holdfast/protocol";

import type { OpenState } from "../context.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import { watchPromise } from "../replay/development/unconsumed-handles.ts";
import { neverSettles } from "../replay/durable-operations.ts";
import { AttemptOver } from "../replay/error-conversion.ts";
import { readVoidResult } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { List } from "../stream-types.ts";
import { StateList } from "./state-list.ts";
import { toStoredString } from "./validate-arguments.ts";

interface Cache {
  /** Stored values by name. `undefined` marks a name that is known to have no value. */
  readonly known: Map<string, Uint8Array | undefined>;
  /** True if names that are not in `known` are known to have no value. */
  isComplete: boolean;
}

export class HandlerStateAccessor implements OpenState {
  readonly #session: HandlerSession;
  readonly #cache: Cache;
  /** True for exclusive handlers. No other handler can change the state concurrently, so a lazy read stays valid. */
  readonly #isExclusive: boolean;

  constructor(session: HandlerSession, isExclusive: boolean, sharesCacheWith?: HandlerStateAccessor) {
    const { state, partialState } = session.start;
    this.#cache =
      sharesCacheWith === undefined
        ? { known: new Map(state), isComplete: !partialState }
        : sharesCacheWith.#cache;
    this.#session = session;
    this.#isExclusive = isExclusive;
  }

  get<Value = unknown>(name: string): Promise<Value | undefined> {
    return watchPromise(this.#session, this.#get<Value>(name), this.get, "ctx.state.get", String(name));
  }

  keys(): Promise<readonly string[]> {
    return watchPromise(this.#session, this.#keys(), this.keys, "ctx.state.keys");
  }

  #get<Value>(name: string): Promise<Value | undefined> {
    const session = this.#session;
    session.assertOutsideStep("ctx.state.get");
    const key = toStoredString(name, "The name passed to ctx.state.get");
    const isKnown = this.#cache.isComplete || this.#cache.known.has(key);
    if (!this.#isEager(MessageType.GetEagerState, isKnown))
      return this.#readLazily(key) as Promise<Value | undefined>;
    const read = { type: MessageType.GetEagerState, key, value: this.#cache.known.get(key) };
    return this.#readEagerly(read, isKnown, this.get) as Promise<Value | undefined>;
  }

  #keys(): Promise<readonly string[]> {
    const session = this.#session;
    session.assertOutsideStep("ctx.state.keys");
    const { known, isComplete } = this.#cache;
    if (!this.#isEager(MessageType.GetEagerStateKeys, isComplete)) {
      const build = (completionId: number) => ({ type: MessageType.GetLazyStateKeys, completionId }) as const;
      return session.request("state", "keys", build, readVoidResult, this.keys).promise as Promise<
        readonly string[]
      >;
    }
    const keys = isComplete ? [...known].filter(([, value]) => value !== undefined).map(([key]) => key) : [];
    const read = { type: MessageType.GetEagerStateKeys, keys: keys.toSorted() };
    return this.#readEagerly(read, isComplete, this.keys) as Promise<readonly string[]>;
  }

  /** Issues a read that is recorded with its result. Unless `isKnown`, the engine adds that result. */
  #readEagerly(read: EagerStateRead, isKnown: boolean, entry: StackCutoffFn): Promise<unknown> {
    const session = this.#session;
    if (!isKnown || session.stateFetches?.openBatch !== undefined)
      (read as { isFetched?: true }).isFetched = true;
    const issued = session.issue(read, entry) as EagerStateRead | undefined;
    if (issued === undefined) return neverSettles();
    return issued.isFetched === true ? this.#waitFor(issued, issued === read) : this.#resultOf(issued);
  }

  #waitFor(read: EagerStateRead, isNew: boolean): Promise<unknown> {
    const session = this.#session;
    const isRequest = isNew && session.start.servesState === true;
    return new Promise((resolve) => {
      const settle = (fetched: EagerStateRead): void => {
        session.received?.addRead(fetched);
        resolve(this.#resultOf(fetched));
      };
      session
        .useStateFetches()
        .add(read, settle, isRequest ? (response) => this.#store(read, response) : undefined);
    });
  }

  #resultOf(read: EagerStateRead): Promise<unknown> {
    const session = this.#session;
    if (read.type === MessageType.GetEagerStateKeys) {
      session.recordStateRead("", JSON.stringify(read.keys));
      return Promise.resolve(read.keys);
    }
    const { key, value } = read;
    session.recordStateRead(key, value);
    if (value === undefined) return Promise.resolve(undefined);
    try {
      return Promise.resolve(session.values.decode(value, session.values.keyed("state", key)));
    } catch (error) {
      return error instanceof AttemptOver ? neverSettles() : Promise.reject(error as Error);
    }
  }

  /** Caches the entries of a response, except for those that the handler has written since its request. */
  #store(read: EagerStateRead, { value, rest, isComplete }: FetchedStateMessage): void {
    const cache = this.#cache;
    if (cache.isComplete) return;
    if (read.type === MessageType.GetEagerState && !cache.known.has(read.key))
      cache.known.set(read.key, value);
    for (const [key, stored] of rest) if (!cache.known.has(key)) cache.known.set(key, stored);
    cache.isComplete = isComplete;
  }

  set(name: string, value: unknown): void {
    const session = this.#session;
    session.assertOutsideStep("ctx.state.set");
    const key = toStoredString(name, "The name passed to ctx.state.set");
    const bytes = session.values.encodeArgument(
      value,
      `state ${JSON.stringify(key)}`,
      session.values.keyed("state", key),
    );
    const isReplay = session.peekRecorded() !== undefined;
    const issued = session.issue({ type: MessageType.SetState, key, value: bytes }, this.set);
    // Do not cache a replayed or kept write. The state sent with this attempt already includes it, and other handlers may have
    // overwritten it since.
    if (issued !== undefined && !isReplay && issued.isKept !== true) this.#cache.known.set(key, bytes);
  }

  clear(name: string): void {
    const session = this.#session;
    session.assertOutsideStep("ctx.state.clear");
    const key = toStoredString(name, "The name passed to ctx.state.clear");
    const isReplay = session.peekRecorded() !== undefined;
    const issued = session.issue({ type: MessageType.ClearState, key }, this.clear);
    if (issued !== undefined && !isReplay && issued.isKept !== true) this.#cache.known.set(key, undefined);
  }

  clearAll(): void {
    const session = this.#session;
    session.assertOutsideStep("ctx.state.clearAll");
    const isReplay = session.peekRecorded() !== undefined;
    if (session.issue({ type: MessageType.ClearAllState }, this.clearAll) === undefined) return;
    if (isReplay) return;
    this.#cache.known.clear();
    this.#cache.isComplete = true;
  }

  list<Item = unknown>(name: string): List<Item> {
    const key = toStoredString(name, "The name passed to ctx.state.list");
    return new StateList(this.#session, key, () => this.clear(key)) as List<Item>;
  }

  /**
   * Reads a value lazily, and caches it only if it is still current. A replayed read is not cached, because it returns an old
   * value and the replayed writes that follow it do not update the cache. A read is also not cached if the state is cleared
   * before its result arrives.
   */
  #readLazily(key: string): Promise<unknown> {
    const session = this.#session;
    const isReplay = session.peekRecorded() !== undefined;
    const build = (completionId: number) => ({ type: MessageType.GetLazyState, key, completionId }) as const;
    const read = session.values.reader(session.values.keyed("state", key));
    const operation = session.request(
      "state",
      key,
      build,
      (result) => {
        if (this.#isExclusive && !isReplay && !this.#cache.isComplete && !this.#cache.known.has(key)) {
          this.#cache.known.set(key, result.kind === "value" ? result.value : undefined);
        }
        if (result.kind === "value") session.received?.addState(key, result.value);
        return read(result);
      },
      this.get,
    );
    return operation.promise;
  }

  /**
   * Returns true if the read is recorded with its result (eager) instead of waiting for a completion (lazy). A replay uses
   * the kind of read that was recorded. A new read is eager if the result is known or can be fetched.
   */
  #isEager(eagerType: number, isKnown: boolean): boolean {
    if (this.#session.admit() === "reject") return false; // A lazy read rejects instead of throwing.
    const recorded = this.#session.peekRecorded();
    const lazyType =
      eagerType === MessageType.GetEagerState ? MessageType.GetLazyState : MessageType.GetLazyStateKeys;
    if (recorded?.type === eagerType) return true;
    return recorded?.type !== lazyType && (isKnown || this.#session.start.servesState === true);
  }
}
