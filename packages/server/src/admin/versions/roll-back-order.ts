/** The stored form of a rollback request (an order), and the interface of the component that executes it. */

import type { RecordBody } from "@holdfast/engine";
import type { AuditEntry, RollBack } from "@holdfast/protocol";

import { shape, StoredDocument } from "../../base/stored-document.ts";
import type { Operator } from "../operators.ts";

/** The in-flight invocations of `service` on the deployment `from`. */
export type Source = { readonly service: string; readonly from: string };
export type Wanted = {
  /** The id of the target deployment. */
  readonly to: string;
  readonly services: readonly string[];
  readonly sources: readonly Source[];
  readonly unchecked: boolean;
};
export type Order = Wanted & {
  readonly audit: AuditEntry;
  /**
   * The number of each service's newest release when the order was placed. The order ends if a newer release replaces the
   * target's code. Empty in version 1 orders.
   */
  readonly newestReleases: Readonly<Record<string, number>>;
};
export type Judged = Pick<RollBack, "going" | "staying">;

const auditShape = shape.object<Pick<AuditEntry, "id">>({ id: shape.string });

export const orderDocument: StoredDocument<Order> = new StoredDocument<Order>({
  name: "rollback order",
  shape: shape.object<Order>({
    to: shape.string,
    services: shape.array(shape.string),
    sources: shape.array(shape.object<Source>({ service: shape.string, from: shape.string })),
    unchecked: shape.boolean,
    audit: (value) => auditShape(value),
    newestReleases: shape.record(shape.number),
  }),
  upgrades: [
    // Version 1 has exactly one source for each service.
    (order: Omit<Order, "services" | "newestReleases">) => ({
      ...order,
      services: order.sources.map(({ service }) => service),
      newestReleases: {},
    }),
  ],
});

export interface RollBackRunner {
  /** Resolves when the order is durable. `registration` is absent if new calls already go to the deployment. */
  begin(wanted: Wanted, operator: Operator, registration: RecordBody | undefined): Promise<Order>;
  /** Moves the invocations that can move now, and continues with the rest in the background. */
  carryOut(order: Order): Promise<Judged>;
}
