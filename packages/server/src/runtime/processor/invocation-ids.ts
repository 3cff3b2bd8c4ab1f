/** Creates ids for new invocations, either randomly or from an idempotency key. docs/concepts/idempotency.md explains when and why. */

import { createHmac, hash, randomFillSync } from "node:crypto";

import {
  remapKeyToOwnSlot,
  callRoutingKey,
  callGroupRoutingKey,
  runReservationId,
  type Tables,
} from "@holdfast/engine";
import {
  deterministicUuid,
  formatDeploymentId,
  formatInvocationId,
  newRawInvocationId,
  newUlid,
  parseInvocationId,
  PARTITION_KEY_BYTES,
  hashPartitionKey,
  deriveRawInvocationId,
  type Queueing,
} from "@holdfast/protocol";

const UUID_RANDOM_BYTES = 10;
/** The size of the timestamp, in seconds, that starts the id of a plain call. The timestamp wraps after 194 days. */
const TIME_BYTES = 3;
/** Random bytes are generated in bulk, because one system call per id would cost more than building the id. */
const POOL_BYTES = 8_192;

export type InvocationIdInputs = {
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly idempotencyKey?: string | undefined;
  /** The principal that owns the idempotency key. If undefined, all callers share the key. */
  readonly principal?: string | undefined;
  readonly scope?: string | undefined;
  readonly isRun: boolean;
  readonly queueing?: Queueing | undefined;
  /** True to place the call as if it had no `debounce` or `singleton`. */
  readonly isUngrouped?: boolean | undefined;
  /** Identifies a request that may be repeated. A repeated request gets the same id. */
  readonly request?: string | undefined;
  /** With `request`, the ID of an invocation of this partition. A call without a place is stored next to that invocation. */
  readonly near?: string | undefined;
  /** True if a call that any partition can run goes to a random one, instead of staying in this one. */
  readonly isSpread?: boolean | undefined;
};

/** A secret that was replaced. Invocations whose ids were derived with it keep their keys. */
export type FormerCallIdSecret = { readonly secret: string; readonly exists: (id: string) => boolean };

type Digest = (bytes: Uint8Array) => Uint8Array;

export class InvocationIdGenerator {
  readonly #now: () => number;
  readonly #fillRandom: (bytes: Uint8Array) => void;
  readonly #digest: Digest;
  readonly #former: FormerCallIdSecret | undefined;
  readonly #pool = new Uint8Array(POOL_BYTES);
  #used = POOL_BYTES;

  /** `secret` makes derived ids unguessable. If it is "", anyone who knows an idempotency key can compute the invocation id. */
  constructor(
    now: () => number,
    secret = "",
    fillRandom: (bytes: Uint8Array) => void = randomFillSync,
    former?: FormerCallIdSecret,
  ) {
    this.#now = now;
    this.#fillRandom = fillRandom;
    this.#digest = digestWith(secret);
    this.#former = former;
  }

  #random(count: number): Uint8Array {
    if (this.#used + count > POOL_BYTES) {
      this.#fillRandom(this.#pool);
      this.#used = 0;
    }
    // For a few bytes, a copy is cheaper than a view.
    const bytes = new Uint8Array(count);
    for (let index = 0; index < count; index++) bytes[index] = this.#pool[this.#used++] as number;
    return bytes;
  }

  forDeployment(): string {
    return formatDeploymentId(newUlid(this.#now(), this.#random(UUID_RANDOM_BYTES)));
  }

  /**
   * Returns the same id for the same idempotency key, and a new id otherwise. Idempotency keys of different principals are
   * independent. Each workflow run has its own id. If the workflow key already has a run, the state machine responds with
   * the id of that run.
   */
  forInvocation(address: InvocationIdInputs, tables?: Tables): string {
    const { service, key, handler, idempotencyKey, principal, scope, isRun } = address;
    const within = scope === undefined ? [] : [scope];
    const routingKey =
      tables === undefined || address.isUngrouped === true
        ? callRoutingKey(tables?.partitions.placement, address)
        : callGroupRoutingKey(tables, address);
    const partitionKey = this.#partitionKey(
      routingKey,
      address,
      address.isSpread === true ? undefined : tables,
    );
    if (isRun && tables !== undefined) {
      const reserved = runReservationId(
        tables,
        scope === undefined ? { service, key } : { service, key, scope },
      );
      if (reserved !== undefined)
        return this.#derived(partitionKey, ["wf", ...within, service, key, reserved]);
    }
    if (idempotencyKey !== undefined && !isRun) {
      // Escape the principal, because the parts are joined with commas and a comma in its name would be ambiguous.
      const owner = principal === undefined ? ["ik"] : ["pik", encodeURIComponent(principal)];
      const named = key === "" ? [service, handler] : [service, key, handler];
      return this.#derived(partitionKey, [...owner, ...within, ...named, idempotencyKey]);
    }
    const { request } = address;
    if (request !== undefined) return this.#derived(partitionKey, ["request", request]);
    return formatInvocationId(newRawInvocationId(partitionKey, this.#now(), this.#random(UUID_RANDOM_BYTES)));
  }

  /** A call without a place stays in this partition. */
  #partitionKey(
    routingKey: string | undefined,
    { request, near }: InvocationIdInputs,
    tables: Tables | undefined,
  ): Uint8Array {
    if (routingKey !== undefined) return hashPartitionKey(routingKey);
    const key =
      request === undefined
        ? this.#partitionKeyOfNow()
        : (parseInvocationId(near ?? "")?.subarray(0, PARTITION_KEY_BYTES) ?? hashPartitionKey(request));
    const placement = tables?.partitions.placement;
    return placement === undefined ? key : remapKeyToOwnSlot(placement, key);
  }

  /**
   * Returns a time-based partition key, so that plain calls that start together are adjacent in the store's id index. With
   * random keys, each call would touch a different index page. In a store with millions of rows, that costs more than
   * writing the rest of the row.
   */
  #partitionKeyOfNow(): Uint8Array {
    const key = this.#random(PARTITION_KEY_BYTES);
    const seconds = Math.floor(this.#now() / 1_000);
    // The string form of an id starts with the last bytes of its partition key.
    for (let index = 0; index < TIME_BYTES; index++)
      key[PARTITION_KEY_BYTES - TIME_BYTES + index] = seconds >>> (8 * index);
    return key;
  }

  #derived(partitionKey: Uint8Array, parts: string[]): string {
    const former = this.#former;
    if (former !== undefined) {
      const id = derive(partitionKey, parts, digestWith(former.secret));
      if (former.exists(id)) return id;
    }
    return derive(partitionKey, parts, this.#digest);
  }
}

function derive(partitionKey: Uint8Array, parts: string[], digest: Digest): string {
  return formatInvocationId(deriveRawInvocationId(partitionKey, deterministicUuid(parts, digest)));
}

function digestWith(secret: string): Digest {
  return secret === "" ? sha256 : (bytes) => createHmac("sha256", secret).update(bytes).digest();
}

/**
 * Computes a SHA-256 digest. It asks Node for a binary string and converts it, because Node takes three times as long to
 * return a buffer.
 */
function sha256(bytes: Uint8Array): Uint8Array {
  const text = hash("sha256", bytes, "binary");
  const digest = new Uint8Array(text.length);
  for (let index = 0; index < digest.length; index++) digest[index] = text.charCodeAt(index);
  return digest;
}
