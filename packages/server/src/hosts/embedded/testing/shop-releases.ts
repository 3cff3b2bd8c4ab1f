/** Two releases of a service. As a program, this runs a replica of the second one. */

import { event, handler, service } from "@holdfast/sdk";
import { BUSY_MACHINE_LIMITS } from "@holdfast/testkit";
import { z } from "zod";

import { Holdfast } from "../holdfast.ts";

export const paid = event<string>("paid");
export const v1 = service("shop", {
  version: async () => 1,
  price: handler({ input: z.number() }, async (_ctx, input) => input),
});
export const v2 = service("shop", {
  version: async () => 2,
  price: handler({ input: z.string() }, async (_ctx, input) => input),
  mail: handler({ on: paid }, async (_ctx, id) => id),
  report: handler({ schedule: { cron: "0 2 * * *" } }, async () => "report"),
});

if (import.meta.main) {
  const [dir = "", log = ""] = process.argv.slice(2);
  process.once("disconnect", () => process.exit());
  await Holdfast.open({ dir, services: [v2], cluster: { log }, limits: BUSY_MACHINE_LIMITS, onWarning() {} });
}
