/** The `CallOrdering` and `ServiceToServiceCommunication` cases. */
import assert from "node:assert/strict";

import { Proxy } from "../services/calls.ts";
import { Counter, ListObject } from "../services/objects.ts";
import { TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const DELAYED = 10;
const DELAY_MS = 100;

/** Encodes a value as the bytes that `Proxy` forwards. */
function message(value: unknown): number[] {
  return [...new TextEncoder().encode(JSON.stringify(value))];
}

/** Parses the bytes, so that comparisons do not depend on how each language formats JSON. */
function valueOf(bytes: readonly number[]): unknown {
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes)));
}

function add(key: string, n: number) {
  return { serviceName: "Counter", virtualObjectKey: key, handlerName: "add", message: message(n) };
}

async function counts(tester: Tester, key: string, n: number): Promise<void> {
  const counter = tester.ingress.objectClient(Counter, key);
  await tester.until(`a count of ${n}`, async () => (await counter.get(tester.once())) >= n);
  await tester.settled(key);
  assert.equal(await counter.get(tester.once()), n);
}

export const CALL_CASES: readonly ConformanceCase[] = [
  conformanceCase("CallOrdering.ordering", async (tester) => {
    const oneWay = [
      [true, false, false],
      [false, true, false],
      [false, false, true],
    ];
    for (const kinds of oneWay) {
      const key = tester.key("ordered");
      const requests = kinds.map((oneWayCall, n) => ({
        proxyRequest: {
          serviceName: "ListObject",
          virtualObjectKey: key,
          handlerName: "append",
          message: message(String(n)),
        },
        oneWayCall,
        awaitAtTheEnd: true,
      }));
      await tester.ingress.serviceClient(Proxy).manyCalls(requests, tester.once());
      const list = tester.ingress.objectClient(ListObject, key);
      // One-way calls may not have run yet.
      await tester.until("three entries", async () => (await list.get(tester.once())).length >= 3);
      await tester.settled(key);
      assert.deepEqual(await list.clear(tester.once()), ["0", "1", "2"]);
    }
  }),

  conformanceCase("ServiceToServiceCommunication.regularCall", async (tester) => {
    const request = { serviceName: "TestUtilsService", handlerName: "echo", message: message("ping é") };
    const bytes = await tester.ingress.serviceClient(Proxy).call(request, tester.once());
    assert.equal(valueOf(bytes), "ping é");
  }),

  conformanceCase("ServiceToServiceCommunication.oneWayCall", async (tester) => {
    const key = tester.key("sent");
    const id = await tester.ingress.serviceClient(Proxy).oneWayCall(add(key, 1), tester.once());
    assert.deepEqual(await tester.result(id), { oldValue: 0, newValue: 1 });
    assert.equal(await tester.ingress.objectClient(Counter, key).get(tester.once()), 1);
  }),

  conformanceCase("ServiceToServiceCommunication.callWithIdempotencyKey", async (tester) => {
    const key = tester.key("called");
    const request = { ...add(key, 1), idempotencyKey: tester.key("key") };
    for (let time = 0; time < 2; time++) {
      const bytes = await tester.ingress.serviceClient(Proxy).call(request, tester.once());
      assert.deepEqual(valueOf(bytes), { oldValue: 0, newValue: 1 });
    }
    assert.equal(await tester.ingress.objectClient(Counter, key).get(tester.once()), 1);
  }),

  conformanceCase("ServiceToServiceCommunication.oneWayCallWithIdempotencyKey", async (tester) => {
    const key = tester.key("sent");
    const request = { ...add(key, 1), idempotencyKey: tester.key("key") };
    const proxy = tester.ingress.serviceClient(Proxy);
    const ids = [
      await proxy.oneWayCall(request, tester.once()),
      await proxy.oneWayCall(request, tester.once()),
    ];
    assert.equal(ids[0], ids[1]);
    assert.deepEqual(await tester.result(ids[0] ?? ""), { oldValue: 0, newValue: 1 });
    assert.equal(await tester.ingress.objectClient(Counter, key).get(tester.once()), 1);
  }),

  conformanceCase("ServiceToServiceCommunication.oneWayCallWithDelay", async (tester) => {
    const key = tester.key("later");
    const begun = Date.now();
    const requests = Array.from({ length: DELAYED }, () => ({
      proxyRequest: { ...add(key, 1), delayMillis: DELAY_MS },
      oneWayCall: true,
      awaitAtTheEnd: false,
    }));
    await tester.ingress.serviceClient(Proxy).manyCalls(requests, tester.once());
    const counter = tester.ingress.objectClient(Counter, key);
    // Delayed calls do not block a new call.
    const { oldValue } = await counter.add(0, tester.once());
    assert.ok(oldValue === 0 || Date.now() - begun >= DELAY_MS, `${oldValue} delayed calls ran too early`);
    await counts(tester, key, DELAYED);
    assert.ok(Date.now() - begun >= DELAY_MS, "the delayed calls ran too early");
  }),

  conformanceCase("Ingress.headersPassThrough", async (tester) => {
    const headers = await tester.ingress
      .serviceClient(TestUtilsService)
      .echoHeaders(tester.once({ "x-my-custom-header": "x-my-custom-value" }));
    assert.equal(headers["x-my-custom-header"], "x-my-custom-value");
  }),
];
