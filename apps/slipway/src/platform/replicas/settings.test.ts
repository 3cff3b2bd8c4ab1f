import assert from "node:assert/strict";
import { it } from "node:test";

import { readSlipwayConfig } from "../config.ts";
import { engineOptions } from "../engine-options.ts";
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

it("sharedLogSlowAfter is validated, and becomes a limit of the engine", () => {
  const limitOf = (flags, environment = {}) =>
    engineOptions(() => {}, readSlipwayConfig(flags, environment, "/").sharedLogSlowAfterMs).limits
      .logSlowAfterMs;
  assert.equal(limitOf({}), undefined);
  assert.equal(limitOf({ sharedLogSlowAfter: "10s" }), 10_000);
  assert.equal(limitOf({}, { SLIPWAY_SHARED_LOG_SLOW_AFTER: "1m" }), 60_000);
  assert.throws(() => limitOf({ sharedLogSlowAfter: "10" }), /--shared-log-slow-after.*with a unit/);
});

it("finishUpgradeAfter is a duration or Infinity", () => {
  const read = (flags, environment = {}) => readSlipwayConfig(flags, environment, "/").finishUpgradeAfterMs;
  assert.equal(read({}), undefined);
  assert.equal(read({ finishUpgradeAfter: "1h" }), 3_600_000);
  assert.equal(read({}, { SLIPWAY_FINISH_UPGRADE_AFTER: "Infinity" }), Infinity);
  for (const finishUpgradeAfter of ["never", "9s"])
    assert.throws(() => read({ finishUpgradeAfter }), /--finish-upgrade-after.*or "Infinity"/);
});
