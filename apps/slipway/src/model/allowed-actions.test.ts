import assert from "node:assert/strict";
import { it } from "node:test";

import { allowedDeploymentActions, type DeploymentActionContext } from "./allowed-actions.ts";
import { DEPLOYMENT_STATUSES } from "./deployment-status.ts";

const LIVE: DeploymentActionContext = {
  status: "ready",
  wasLive: true,
  isLive: true,
  isHeld: false,
  hasEarlier: true,
  isProjectDeleted: false,
};

it("a deployment's state determines its available actions", () => {
  const first = { ...LIVE, wasLive: false, isLive: false };
  const replaced = { ...LIVE, isLive: false };
  const cases: readonly (readonly [DeploymentActionContext, readonly string[]])[] = [
    [{ ...first, status: "awaiting_upload" }, ["cancel"]],
    [{ ...first, status: "building" }, ["cancel", "redeploy"]],
    [{ ...first, status: "failed" }, ["redeploy"]],
    [LIVE, ["rollback", "stop", "redeploy"]],
    [{ ...LIVE, isHeld: true }, ["promote", "rollback", "stop", "redeploy"]],
    [{ ...LIVE, hasEarlier: false, status: "stopped" }, ["wake", "redeploy"]],
    [{ ...replaced, status: "stopped" }, ["promote", "redeploy"]],
    // The deployment is being restarted. A second click on the same button is not an error.
    [{ ...replaced, status: "deploying" }, ["cancel", "promote", "redeploy"]],
    [{ ...replaced, status: "stopped", isRequested: true }, ["cancel", "promote", "redeploy"]],
  ];
  for (const [info, actions] of cases)
    assert.deepEqual(allowedDeploymentActions(info), actions, JSON.stringify(info));
  for (const status of DEPLOYMENT_STATUSES)
    assert.deepEqual(allowedDeploymentActions({ ...LIVE, status, isProjectDeleted: true }), [], status);
});
