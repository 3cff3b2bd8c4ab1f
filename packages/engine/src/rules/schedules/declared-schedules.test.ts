import assert from "node:assert/strict";
import { test } from "node:test";

import { World } from "../../testing/test-world.ts";

test("format 10 ignores the encoded input of a declared schedule, and its upgrade stores it", () => {
  const schedule = { every: "1h", input: { $bytes: "aGk=" } };
  const encodedInput = '{ "$bytes":"aGk="}';
  const handlers = [
    {
      name: "build",
      kind: "plain",
      schedules: [schedule],
      certain: { encodedScheduleInputs: [encodedInput] },
    },
  ];
  const w = new World({
    services: [{ name: "reports", kind: "service", handlers }],
    settings: { edition: 9 },
  });
  const declared = { ...schedule, service: "reports", handler: "build" };
  assert.deepEqual(w.tables.schedules.get("reports/build").declared, declared);
  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 10 } });
  assert.deepEqual(w.tables.schedules.get("reports/build").declared, { ...declared, encodedInput });
});
