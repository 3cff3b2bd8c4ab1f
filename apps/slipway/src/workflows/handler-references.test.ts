import assert from "node:assert/strict";
import { it } from "node:test";

import { TestSlipway } from "../testing/test-slipway.ts";
import {
  activateEnvHandlerRef,
  removeEnvHandlerRef,
  settleEnvHandlerRef,
  stopEnvHandlerRef,
  purgeProjectHandlerRef,
  retireHandlerRef,
} from "./handler-references.ts";

it("references match the defined handlers", async () => {
  await using world = await TestSlipway.open();
  const { environment, project, retirement } = world.core.services;
  for (const [reference, { service, handler, kind }] of [
    [activateEnvHandlerRef, environment.activate],
    [stopEnvHandlerRef, environment.stop],
    [removeEnvHandlerRef, environment.remove],
    [settleEnvHandlerRef, environment.settle],
    [purgeProjectHandlerRef, project.purge],
    [retireHandlerRef, retirement.stop],
  ] as const) {
    assert.deepEqual({ ...reference }, { service, handler, kind });
  }
});
