import assert from "node:assert/strict";
import { it } from "node:test";

import { TestSlipway } from "../testing/test-slipway.ts";
import {
  environmentActivate,
  environmentRemove,
  environmentSettle,
  environmentStop,
  projectPurge,
  retirementStop,
} from "./handler-references.ts";

it("references match the defined handlers", async () => {
  await using world = await TestSlipway.open();
  const { environment, project, retirement } = world.core.services;
  for (const [reference, { service, handler, kind }] of [
    [environmentActivate, environment.activate],
    [environmentStop, environment.stop],
    [environmentRemove, environment.remove],
    [environmentSettle, environment.settle],
    [projectPurge, project.purge],
    [retirementStop, retirement.stop],
  ] as const) {
    assert.deepEqual({ ...reference }, { service, handler, kind });
  }
});
