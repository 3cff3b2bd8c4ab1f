import assert from "node:assert/strict";
import { it } from "node:test";

import { evenLayout } from "@holdfast/engine";

import { loadConfig } from "./config.ts";
import { partitionConfig } from "./partition-config.ts";

function clusterValues(settings: object): unknown[] {
  const config = loadConfig({ arguments: { data: "unused", ...settings } });
  const { values } = partitionConfig(config, { ...evenLayout(3), partition: 2 }, {});
  return [values["cluster.port"], values["cluster.checkpoints"]];
}

it("each partition has its own cluster port and checkpoint location", () => {
  assert.deepEqual(clusterValues({}), [0, ""]);
  assert.deepEqual(clusterValues({ "cluster.port": 9_071, "cluster.checkpoints": "s3://bucket/shop/" }), [
    9_073,
    "s3://bucket/shop/partition-2",
  ]);
});
