/** What the route of a roll back orders, and what it needs of those who carry it out. */

import type { RecordBody } from "@holdfast/engine";
import type { AuditEntry, RollBack } from "@holdfast/protocol";

import type { Operator } from "../operators.ts";

export type Source = RollBack["services"][number];
export type Wanted = {
  readonly to: string;
  readonly sources: readonly Source[];
  readonly unchecked: boolean;
};
/** As it is stored. */
export type Order = Wanted & { readonly audit: AuditEntry };
export type Judged = Pick<RollBack, "going" | "staying">;

export interface RollBackDesk {
  /** Resolves when the order is durable. `registration`: absent if new calls go to the deployment already. */
  begin(wanted: Wanted, operator: Operator, registration: RecordBody | undefined): Promise<Order>;
  /** Moves what can move now, and sees to the rest in the background. */
  carryOut(order: Order): Promise<Judged>;
}
