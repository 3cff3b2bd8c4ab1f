import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import {
  AUDIT_REASON_HEADER,
  type AuditEntry,
  type ClusterInfo,
  type ClusterServerInfo,
} from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { assertProblem } from "../../../ingress/testing/ingress-harness.ts";
import type { OperatorLogEntry } from "../../operations/access/operator-action-log.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";

function serverNamed(name: string, role: ClusterServerInfo["role"]): ClusterServerInfo {
  const since = "2030-01-01T00:00:00.000Z";
  return { name, role, since, address: "127.0.0.1:1", position: 7, behind: 0, version: "0.1.0" };
}

describe("servers that share a log", () => {
  let servers: readonly ClusterServerInfo[];
  let handedOver = 0;
  let risk: { message: string } | undefined;
  const logged: OperatorLogEntry[] = [];
  const info = (): ClusterInfo => ({ epoch: 3, position: 7, checkpointPosition: 0, servers });
  let harness: AdminHarness;
  before(async () => {
    const cluster = {
      info,
      upgrade: { status: () => undefined },
      checkLog: async () => risk,
      handOver: () => void (handedOver += 1),
      measure: () => [],
    };
    harness = await AdminHarness.start({ cluster, onAction: (action) => logged.push(action) });
  });
  after(() => harness.close());

  it("are listed", async () => {
    servers = [serverNamed("a", "leading"), serverNamed("b", "following")];
    assert.deepEqual((await harness.get("/cluster")).json, info());
  });

  it("hand over leadership on request, and record the request in the audit log", async () => {
    const response = await harness.send(
      "POST",
      "/cluster/hand-over",
      {},
      { headers: { [AUDIT_REASON_HEADER]: "new disk" } },
    );
    assert.deepEqual([response.status, response.json], [202, info()]);
    await until(() => handedOver === 1);
    const { items } = (await harness.get("/audit")).json as { readonly items: readonly AuditEntry[] };
    assert.deepEqual(
      items.map(({ action, target, reason }) => [action, target, reason]),
      [["hand over", "a", "new disk"]],
    );
    assert.deepEqual([logged.length, logged[0]?.action], [1, "hand over"]);
  });

  it("need no removal if each of them holds all data", async () => {
    const response = await harness.send("PUT", "/cluster/removals/b", {});
    assertProblem(response, 409, "removal-blocked", "admin");
    assert.match(response.json.hint, /^Stop the server/);
  });

  it("do not hand over if the log may be incomplete", async (t) => {
    t.after(() => (risk = undefined));
    servers = [serverNamed("a", "leading"), serverNamed("b", "following")];
    risk = { message: "The check timed out" };
    const count = handedOver;
    const response = await harness.send("POST", "/cluster/hand-over", {});
    assertProblem(response, 409, "handover-unsafe", "admin");
    assert.deepEqual([response.json.message, handedOver], [risk.message, count]);
  });

  it("do not hand over if no other server could take over", async () => {
    servers = [serverNamed("a", "leading")];
    assertProblem(await harness.send("POST", "/cluster/hand-over", {}), 409, "no-other-server", "admin");
    assert.equal(handedOver, 1);
  });

  it("do not hand over to a server that is not fit to lead", async () => {
    servers = [serverNamed("a", "leading"), { ...serverNamed("b", "following"), unfit: "its disk is full" }];
    const response = await harness.send("POST", "/cluster/hand-over", {});
    assertProblem(response, 409, "no-other-server", "admin");
    assert.match(response.json.message, /b, because its disk is full/);
    servers = [...servers, serverNamed("c", "following")];
    assert.equal((await harness.send("POST", "/cluster/hand-over", {})).status, 202);
  });
});

it("a standalone server reports that it is not clustered", async (t) => {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  assertProblem(await harness.get("/cluster"), 409, "not-clustered", "admin");
  assertProblem(await harness.send("POST", "/cluster/hand-over", {}), 409, "not-clustered", "admin");
});
