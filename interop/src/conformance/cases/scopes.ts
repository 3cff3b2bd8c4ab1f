/**
 * Cases for scopes and their concurrency limits. In Restate's suites, these are the cases that require the "vqueues"
 * feature.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";

import { SendOpts } from "@restatedev/restate-sdk-clients";

import { OPEN } from "../../modes.ts";
import { Proxy } from "../services/calls.ts";
import { BlockAndWaitWorkflow, TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import type { ConformanceCase } from "./case.ts";

const SENT = 4;
const ROOM = 2;
/** These cases need `OPEN` mode, because a suspended invocation does not hold a concurrency slot. */
const only = OPEN;

async function limit(tester: Tester, pattern: string): Promise<void> {
  await tester.admin("PUT", "/limits/rules", [{ pattern, limits: { concurrency: ROOM } }]);
}

/** Cancels the invocations one at a time, and checks that no more than two ever run concurrently. */
async function endOneByOne(tester: Tester, sent: readonly string[]): Promise<void> {
  const left = new Set(sent);
  const running = async (): Promise<string[]> => {
    const ids = [...left].map((id) => `'${id}'`).join(", ");
    const rows = await tester.query<{ id: string; status: string }>(
      `SELECT id, status FROM sys_invocation WHERE id IN (${ids})`,
    );
    const found = rows.filter(({ status }) => status === "running").map(({ id }) => id);
    assert.ok(found.length <= ROOM, `${found.length} invocations are running concurrently`);
    return found;
  };
  while (left.size > 0) {
    let ids: string[] = [];
    const room = Math.min(ROOM, left.size);
    await tester.until(`${room} running invocations`, async () => (ids = await running()).length === room);
    const [next = ""] = ids;
    await tester.end(next, "cancel");
    left.delete(next);
  }
}

export const SCOPED_SEND_CASES: readonly ConformanceCase[] = [
  {
    name: "ServiceToServiceScopeConcurrency.scopeAndLimitKeyArePropagatedOnServiceToServiceCalls",
    only,
    run: async (tester) => {
      const scope = tester.key("tenant").slice(-30);
      await limit(tester, `${scope}/builds`);
      const proxy = tester.ingress.serviceClient(Proxy);
      const message = [...new TextEncoder().encode('"built"')];
      const sent = Array.from({ length: SENT }, () => {
        const target = {
          serviceName: BlockAndWaitWorkflow.name,
          virtualObjectKey: tester.key("build"),
          handlerName: "run",
        };
        return proxy.oneWayCall({ ...target, message, scope, limitKey: "builds" }, tester.once());
      });
      await endOneByOne(tester, await Promise.all(sent));
    },
  },
];

export const SCOPE_CASES: readonly ConformanceCase[] = [
  {
    name: "ConcurrencyLimitTest.concurrencyLimitIsRespected",
    only,
    run: async (tester) => {
      const scope = tester.key("tenant").slice(-30);
      await limit(tester, scope);
      const sent = Array.from({ length: SENT }, () =>
        tester.ingress
          .scope(scope)
          .workflowClient(BlockAndWaitWorkflow, tester.key("build"))
          .workflowSubmit("x"),
      );
      await endOneByOne(
        tester,
        (await Promise.all(sent)).map(({ invocationId }) => invocationId),
      );
    },
  },
  {
    name: "ScopeIsolationTest.sameIdempotencyKeyAcrossScopesIsolates",
    only,
    run: async (tester) => {
      const opts = SendOpts.from<string>({ idempotencyKey: randomUUID() });
      const scopes = ["a", "b"].map((name) => tester.ingress.scope(tester.key(name).slice(-30)));
      const ids: string[] = [];
      for (const scope of [...scopes, ...scopes]) {
        const { invocationId } = await scope.serviceSendClient(TestUtilsService).echo("x", opts);
        assert.equal(await tester.result(invocationId), "x");
        ids.push(invocationId);
      }
      assert.deepEqual(ids.slice(2), ids.slice(0, 2));
      assert.notEqual(ids[0], ids[1]);
    },
  },
];
