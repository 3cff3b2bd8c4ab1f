/** The cases from Restate's `e2e-tests` that test server behavior and need only Restate's service contract. */
import assert from "node:assert/strict";

import { Proxy } from "../services/calls.ts";
import { VirtualObjectCommandInterpreter as Interpreter, type Command } from "../services/interpreter.ts";
import { Counter } from "../services/objects.ts";
import { TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const OUTPUT_NOT_READY = 470;
const BAD_REQUEST = 400;
const AWAIT = { type: "awaitOne", command: { type: "createAwakeable", awakeableKey: "awk" } } as const;

/**
 * Returns the id of the awakeable that the interpreter with this key is waiting for. The interpreter stores the id in its
 * state.
 */
async function awakeableOf(tester: Tester, key: string): Promise<string> {
  let id = "";
  await tester.until("an awakeable", async () => {
    const [row] = await tester.query<{ value_utf8: string }>(
      `SELECT value_utf8 FROM state WHERE service_key = '${key}' AND key = 'awk-awk'`,
    );
    id = row === undefined ? "" : (JSON.parse(row.value_utf8) as string);
    return id !== "";
  });
  return id;
}

/** Cases for the data that each SDK formats differently: awakeable ids and handler schemas. */
export const ENDPOINT_CASES: readonly ConformanceCase[] = [
  conformanceCase("AwakeableIngressEndpointTest.completeWithSuccess", async (tester) => {
    const key = tester.key("awakeable");
    const interpreter = tester.ingress.objectClient(Interpreter, key);
    const waiting = interpreter.interpretCommands({ commands: [AWAIT] }, tester.once());
    const id = await awakeableOf(tester, key);
    await tester.insist(() => tester.ingress.resolveAwakeable(id, "solved"));
    assert.equal(await waiting, "solved");
  }),

  conformanceCase("AwakeableIngressEndpointTest.completeWithFailure", async (tester) => {
    const key = tester.key("awakeable");
    const interpreter = tester.ingress.objectClient(Interpreter, key);
    const waiting = tester.refusal(interpreter.interpretCommands({ commands: [AWAIT] }, tester.once()));
    const id = await awakeableOf(tester, key);
    await tester.insist(() => tester.ingress.rejectAwakeable(id, "very bad"));
    const { status, message } = await waiting;
    assert.equal(status, 500);
    assert.match(message, /very bad/);
  }),

  conformanceCase("OpenAPITest.shouldGenerateValidOpenAPI", async (tester) => {
    const { openapi, paths } = await tester.admin<{ openapi: string; paths: object }>(
      "GET",
      "/services/Counter/openapi",
    );
    assert.match(openapi, /^3\./);
    assert.ok(Object.keys(paths).some((path) => path.endsWith("/Counter/{key}/add")));
    // The described service can be called.
    const counter = tester.ingress.objectClient(Counter, tester.key("described"));
    assert.deepEqual(await counter.add(1, tester.once()), { oldValue: 0, newValue: 1 });
  }),
];

export const INGRESS_CASES: readonly ConformanceCase[] = [
  conformanceCase("IngressTest.idempotentInvokeVirtualObject", async (tester) => {
    const counter = tester.ingress.objectClient(Counter, tester.key("counted"));
    const key = tester.once<number, { oldValue: number; newValue: number }>();
    const first = { oldValue: 0, newValue: 2 };
    assert.deepEqual(await counter.add(2, key), first);
    assert.deepEqual(await counter.add(2, key), first);
    assert.deepEqual(await counter.add(2, tester.once()), { oldValue: 2, newValue: 4 });
  }),

  conformanceCase("IngressTest.idempotentInvokeService", async (tester) => {
    const key = tester.key("counted");
    const request = {
      serviceName: "Counter",
      virtualObjectKey: key,
      handlerName: "add",
      message: [0x32],
    };
    const proxy = tester.ingress.serviceClient(Proxy);
    const once = tester.once<typeof request, number[]>();
    assert.deepEqual(await proxy.call(request, once), await proxy.call(request, once));
    assert.equal(await tester.ingress.objectClient(Counter, key).get(tester.once()), 2);
  }),

  conformanceCase("IngressTest.idempotentInvokeSend", async (tester) => {
    const key = tester.key("sent");
    const counter = tester.ingress.objectSendClient(Counter, key);
    const once = tester.sendOnce<number>();
    const [first, second] = [await counter.add(2, once), await counter.add(2, once)];
    // If the server was killed before its first response arrived, the client's retry gets "PreviouslyAccepted".
    if (!tester.isKilled) assert.equal(first.status, "Accepted");
    assert.match(first.invocationId, /^inv/);
    assert.deepEqual([second.status, second.invocationId], ["PreviouslyAccepted", first.invocationId]);
    await tester.ingress.result(first);
    assert.equal(await tester.ingress.objectClient(Counter, key).get(tester.once()), 2);
  }),

  conformanceCase("IngressTest.idempotentSendThenAttach", async (tester) => {
    const key = tester.key("attached");
    const once = tester.sendOnce<{ commands: readonly Command[] }>();
    const interpreter = tester.ingress.objectSendClient(Interpreter, key);
    const { invocationId } = await interpreter.interpretCommands({ commands: [AWAIT] }, once);
    const path = `${Interpreter.name}/${key}/interpretCommands/${once.opts.idempotencyKey ?? ""}`;
    const url = `/restate/invocation/${path}`;
    const attached = tester.get(`${url}/attach`);
    assert.equal((await tester.get(`${url}/output`)).status, OUTPUT_NOT_READY);
    const id = await awakeableOf(tester, key);
    await tester.insist(() => tester.ingress.resolveAwakeable(id, "there"));
    for (const { status, text } of [await attached, await tester.get(`${url}/output`)])
      assert.deepEqual([status, text], [200, '"there"']);
    assert.equal(await tester.result(invocationId), "there");
  }),

  conformanceCase("IngressTest.privateService", async (tester) => {
    const service = TestUtilsService.name;
    const echo = (): PromiseLike<string> =>
      tester.ingress.serviceClient(TestUtilsService).echo("psst", tester.once());
    const request = { serviceName: service, handlerName: "echo", message: [0x22, 0x22] };
    await tester.admin("PATCH", `/services/${service}`, { public: false });
    try {
      assert.equal((await tester.refusal(echo())).status, BAD_REQUEST);
      const proxy = tester.ingress.serviceClient(Proxy);
      assert.deepEqual(await proxy.call(request, tester.once()), request.message);
    } finally {
      await tester.admin("PATCH", `/services/${service}`, { public: true });
    }
    assert.equal(await echo(), "psst");
  }),

  conformanceCase("StatePatchingTest.shouldPatchState", async (tester) => {
    const key = tester.key("patched");
    const counter = tester.ingress.objectClient(Counter, key);
    await counter.add(1, tester.once());
    const bytes = [...new TextEncoder().encode("41")];
    // The server rejects a state change while the object is locked, and a retried handler may still hold the lock.
    await tester.until("the state change to be accepted", async () =>
      tester.accepts("POST", "/services/Counter/state", { object_key: key, new_state: { counter: bytes } }),
    );
    assert.deepEqual(await counter.add(1, tester.once()), { oldValue: 41, newValue: 42 });
  }),
];
