import assert from "node:assert/strict";
import { it } from "node:test";

import { readSlipwayConfig } from "../config.ts";
import { requireReplicaConfig } from "./settings.ts";

it("one error lists every setting that replicas lack", () => {
  const url = "mysql://user:hush@localhost/slipway";
  const config = readSlipwayConfig(
    { sharedLog: url, database: url, apiHost: "0.0.0.0", regions: "lhr" },
    {},
    "/",
  );
  assert.throws(() => requireReplicaConfig(config), {
    message:
      /requires:\n {2}--database.*\n {2}--store.*\n {2}--registry.*\n {2}--secrets-key-file.*\n {2}--advertise-host.*\n {2}--kubernetes.*\n {2}no --regions.*$/,
  });
});
