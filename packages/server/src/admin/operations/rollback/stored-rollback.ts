/** The stored form of a rollback request (an order). */

import type { AuditEntry, RollBack } from "@holdfast/protocol";

import { shape, StoredDocument } from "../../../base/index.ts";

/** The in-flight invocations of `service` on the deployment `from`. */
export type RollbackSource = { readonly service: string; readonly from: string };
export type RollbackSpec = {
  /** The id of the target deployment. */
  readonly to: string;
  readonly services: readonly string[];
  readonly sources: readonly RollbackSource[];
  readonly unchecked: boolean;
};
export type StoredRollback = RollbackSpec & {
  readonly audit: AuditEntry;
  /**
   * The number of each service's newest release when the order was placed. The order ends if a newer release replaces the
   * target's code. Empty in version 1 orders.
   */
  readonly newestReleases: Readonly<Record<string, number>>;
};
export type RollbackVerdicts = Pick<RollBack, "going" | "staying">;

const auditShape = shape.object<Pick<AuditEntry, "id">>({ id: shape.string });

export const rollbackDocument: StoredDocument<StoredRollback> = new StoredDocument<StoredRollback>({
  name: "rollback order",
  shape: shape.object<StoredRollback>({
    to: shape.string,
    services: shape.array(shape.string),
    sources: shape.array(shape.object<RollbackSource>({ service: shape.string, from: shape.string })),
    unchecked: shape.boolean,
    audit: (value) => auditShape(value),
    newestReleases: shape.record(shape.number),
  }),
  upgrades: [
    // Version 1 has exactly one source for each service.
    (order: Omit<StoredRollback, "services" | "newestReleases">) => ({
      ...order,
      services: order.sources.map(({ service }) => service),
      newestReleases: {},
    }),
  ],
});
