import { handler, service } from "@holdfast/sdk/v1";

import { buildReport } from "./cloud.ts";

export const reports = service("reports", {
  nightly: handler({ schedule: { cron: "0 2 * * *", zone: "Europe/Berlin" } }, (ctx) =>
    ctx.run("build", () => buildReport(ctx.schedule?.due, ctx.scope)),
  ),
});
