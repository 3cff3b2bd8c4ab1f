import assert from "node:assert/strict";
import { it } from "node:test";

import { TestSlipway } from "../testing/test-slipway.ts";
import { publishAppAddresses } from "./publish-app-addresses.ts";

it("warns once, at the first start after the applications' addresses have changed", async () => {
  await using world = await TestSlipway.open();
  const start = async (publicDomains: readonly string[], edgePort: number): Promise<string> => {
    const warnings: string[] = [];
    const config = { publicDomains, edgePort, publicProxy: undefined };
    await publishAppAddresses(world.deps, config, edgePort, (message) => warnings.push(message));
    return warnings.join("\n");
  };
  assert.equal(await start([], 8_000), "");
  assert.equal(await start([], 8_000), "");
  assert.match(
    await start(["apps.example"], 8_000),
    /from http:\/\/NAME\.localhost:8000 to http:\/\/NAME\.apps\.example:8000\..*SLIPWAY_APP_ADDRESS.*env apply/,
  );
  assert.equal(await start(["apps.example"], 8_000), "");
  assert.match(await start(["apps.example"], 9_000), /to http:\/\/NAME\.apps\.example:9000\./);
});
