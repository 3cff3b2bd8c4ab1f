/** The stored form of a rollback request (an order), and the interface of the component that executes it. */

import type { RecordBody } from "@holdfast/engine";
import type { AuditEntry, RollBack } from "@holdfast/protocol";

import { shape, StoredDocument } from "../../../base/index.ts";
import type { Operator } from "../access/operator-auth.ts";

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

export interface RollbackRunner {
  /** Resolves when the order is durable. `registration` is absent if new calls already go to the deployment. */
  begin(
    spec: RollbackSpec,
    operator: Operator,
    registration: RecordBody | undefined,
  ): Promise<StoredRollback>;
  /** Moves the invocations that can move now, and continues with the rest in the background. */
  execute(order: StoredRollback): Promise<RollbackVerdicts>;
}
