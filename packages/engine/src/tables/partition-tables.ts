/** Stores a partition's placement and its outboxes in the `meta` table. An engine with one partition has none of these rows. */
import { must } from "../assert.ts";
import { jsonCodec } from "../codec/versioned-row-codec.ts";
import type { PermitLedgerRow, PartitionPermitsRow } from "../partition-limit-permit-rows.ts";
import {
  COORDINATOR_ID,
  partitionOfId,
  routeToPartition,
  type OwnPartition,
} from "../partition-placement.ts";
import type { PartitionLinkRow, PartitionPlacementRow } from "../partition-rows.ts";
import { type CheckpointedTable, metaTable, type StoreReader, type Table } from "./table.ts";

const PLACEMENT_KEY = "partitions/placement";
const NEW_LINK: Readonly<PartitionLinkRow> = { head: 1, tail: 1, bytes: 0, received: 0, receivedSentAt: 0 };

export function partitionOutboxKey(to: number, number: number): string {
  return `partitions/outbox/${to}/${number}`;
}

export function idAliasKey(id: string): string {
  return `partitions/aliases/${id}`;
}

function permitsKey(service: string): string {
  return `partitions/permits/${service}`;
}

function ledgerKey(service: string): string {
  return `partitions/ledgers/${service}`;
}

function linkKey(partition: number): string {
  return `partitions/links/${partition}`;
}

export class CrossPartitionTables {
  /** The encoded messages that their receivers have not acknowledged. */
  readonly messages: Table<Uint8Array>;
  /** The in-flight invocation that a call joined, by the ID that its sender chose. See `partitions/remote-tasks.ts`. */
  readonly aliases: Table<string>;
  /** The buckets with permits that the current record has changed. The set is empty between records. */
  readonly touchedBuckets = new Set<string>();
  readonly #permits: Table<PartitionPermitsRow>;
  readonly #ledgers: Table<PermitLedgerRow>;
  readonly #links: Table<PartitionLinkRow>;
  readonly #placements: Table<PartitionPlacementRow>;
  /** The only row of `#placements`, which is pinned in memory. */
  #row: Readonly<PartitionPlacementRow> | undefined;

  constructor(source: StoreReader) {
    this.messages = metaTable(source, { encode: (bytes) => bytes, decode: (bytes) => bytes });
    this.aliases = metaTable(source, jsonCodec("An alias"));
    this.#permits = metaTable(source, jsonCodec("The permits of a service"), () => true);
    this.#ledgers = metaTable(source, jsonCodec("The ledger of a service"), () => true);
    this.#links = metaTable(source, jsonCodec("A link between partitions"), () => true);
    this.#placements = metaTable(source, jsonCodec("The placement"), () => true);
    this.#row = this.#placements.get(PLACEMENT_KEY);
  }

  get tables(): readonly CheckpointedTable[] {
    return [this.messages, this.aliases, this.#permits, this.#ledgers, this.#links, this.#placements];
  }

  /** Undefined if the engine is the only partition. */
  get placement(): OwnPartition | undefined {
    return this.#row?.placement;
  }

  setPlacement(placement: OwnPartition): void {
    this.#row = { placement, configVersion: 0 };
    this.#placements.insert(PLACEMENT_KEY, this.#row);
  }

  /** True for partition 0, and if the engine is the only partition. */
  get isCoordinator(): boolean {
    return (this.placement?.partition ?? COORDINATOR_ID) === COORDINATOR_ID;
  }

  /** The numbers of all other partitions. */
  get others(): number[] {
    const { count = 0, partition } = this.placement ?? {};
    return Array.from({ length: count }, (_, each) => each).filter((each) => each !== partition);
  }

  get configVersion(): number {
    return this.#row?.configVersion ?? 0;
  }

  countConfigChange(): void {
    this.#placements.edit(PLACEMENT_KEY).configVersion += 1;
  }

  get regroupedAt(): number | undefined {
    return this.#row?.regroupedAt;
  }

  recordRegrouping(at: number): void {
    if (this.#row !== undefined) this.#placements.edit(PLACEMENT_KEY).regroupedAt = at;
  }

  /** Returns the other partition that owns an invocation ID. Returns undefined if the ID is local or malformed. */
  remoteOwnerOf(id: string): number | undefined {
    const { placement } = this;
    const owner = placement && partitionOfId(placement, id);
    return owner === placement?.partition ? undefined : owner;
  }

  /** Like `remoteOwnerOf`, for a result of `callRoutingKey`. */
  remoteOwnerAt(routingKey: string | undefined): number | undefined {
    const { placement } = this;
    if (placement === undefined || routingKey === undefined) return undefined;
    const owner = routeToPartition(placement, routingKey);
    return owner === placement.partition ? undefined : owner;
  }

  permits(service: string): Readonly<PartitionPermitsRow> | undefined {
    return this.#permits.get(permitsKey(service));
  }

  editPermits(service: string): PartitionPermitsRow {
    return this.#permits.edit(permitsKey(service));
  }

  ledger(service: string): Readonly<PermitLedgerRow> | undefined {
    return this.#ledgers.get(ledgerKey(service));
  }

  editLedger(service: string): PermitLedgerRow {
    return this.#ledgers.edit(ledgerKey(service));
  }

  /** Replaces or removes both rows of a service. */
  setPermits(
    service: string,
    permits: PartitionPermitsRow | undefined,
    ledger: PermitLedgerRow | undefined,
  ): void {
    this.#permits.delete(permitsKey(service));
    this.#ledgers.delete(ledgerKey(service));
    if (permits !== undefined) this.#permits.insert(permitsKey(service), permits);
    if (ledger !== undefined) this.#ledgers.insert(ledgerKey(service), ledger);
  }

  link(partition: number): Readonly<PartitionLinkRow> {
    return this.#links.get(linkKey(partition)) ?? NEW_LINK;
  }

  editLink(partition: number): PartitionLinkRow {
    const key = linkKey(partition);
    if (this.#links.get(key) === undefined) this.#links.insert(key, { ...NEW_LINK });
    return this.#links.edit(key);
  }

  /** Returns a message that is in an outbox. */
  message(to: number, number: number): Uint8Array {
    return must(this.messages.get(partitionOutboxKey(to, number)), "message in an outbox") as Uint8Array;
  }
}
