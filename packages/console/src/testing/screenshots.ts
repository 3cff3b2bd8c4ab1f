/** Regenerates the screenshots in docs/operations/console from the demo shop. */
import { join } from "node:path";

import { until } from "@holdfast/testkit";

import { saveScreenshots } from "../../../ui/src/testing/screenshots.ts";
import { demoShop } from "./demo-shop.ts";

await using opened = new AsyncDisposableStack();
const { server, holdfast } = await demoShop(opened);
const { admin } = holdfast;
const waiting = async () =>
  (await admin.invocations.list({ service: "rollout", reason: ["decision"] })).items[0];
await until(async () => (await waiting()) !== undefined, "the rollout's approval");
const [incident] = (await admin.incidents()).open;

await saveScreenshots(server.adminUrl, join(import.meta.dirname, "../../../../docs/operations/console"), [
  { name: "call-tree", path: `invocations/${(await waiting()).id}?view=tree`, height: 1_160 },
  { name: "overview", path: "?last=6h", height: 1_040 },
  { name: "incident", path: `incidents/${incident.id}`, height: 980 },
  { name: "service", path: "services/billing", height: 780, colorScheme: "dark" },
]);
