/** Regenerates the screenshots in docs/slipway/dashboard from the busy day. */
import { join } from "node:path";

import { saveScreenshots } from "../../../../../../packages/ui/src/testing/screenshots.ts";
import { busyDay } from "./busy-day.ts";

await using opened = new AsyncDisposableStack();
const { url, client } = await busyDay(opened);
const [live] = await client.deployments({ project: "storefront", environment: "production" });

await saveScreenshots(url, join(import.meta.dirname, "../../../../../../docs/slipway/dashboard"), [
  { name: "project", path: "projects/storefront?last=6h", height: 1_060 },
  { name: "deployment", path: `deployments/${live.id}`, height: 1_040 },
]);
