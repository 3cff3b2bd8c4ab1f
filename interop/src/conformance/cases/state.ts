/** The `State`, `WorkflowAPI`, `Ingress` and `ProxyRequestSigning` cases. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";

import { rpc, serde } from "@restatedev/restate-sdk-clients";

import { SUSPENDED } from "../../modes.ts";
import { Proxy } from "../services/calls.ts";
import { Counter, MapObject } from "../services/objects.ts";
import { BlockAndWaitWorkflow, TestUtilsService } from "../services/utilities.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const UNAUTHORIZED = 401;
const RAW_BYTES = 100;

/** Sends an unsigned request directly to the handlers and returns the response status. */
async function askUnsigned(url: string, path: string): Promise<unknown> {
  const session = connect(url);
  // A session error also fails the request, so it needs no handling here.
  session.on("error", () => {});
  try {
    const type = "application/vnd.restate.invocation.v6";
    const request = session.request({ ":method": "POST", ":path": path, "content-type": type }).end();
    const [headers] = await once(request, "response");
    return headers[":status"];
  } finally {
    session.destroy();
  }
}

export const STATE_CASES: readonly ConformanceCase[] = [
  conformanceCase("State.add", async (tester) => {
    const counter = tester.ingress.objectClient(Counter, tester.key("counted"));
    assert.deepEqual(await counter.add(1, tester.once()), { oldValue: 0, newValue: 1 });
    assert.deepEqual(await counter.add(2, tester.once()), { oldValue: 1, newValue: 3 });
  }),

  conformanceCase("State.proxyOneWayAdd", async (tester) => {
    const key = tester.key("counted");
    const one = { serviceName: "Counter", virtualObjectKey: key, handlerName: "add", message: [0x31] };
    for (let time = 0; time < 3; time++) {
      await tester.ingress.serviceClient(Proxy).oneWayCall(one, tester.once());
    }
    const counter = tester.ingress.objectClient(Counter, key);
    await tester.until("a count of three", async () => (await counter.get(tester.once())) >= 3);
    await tester.settled(key);
    assert.equal(await counter.get(tester.once()), 3);
  }),

  conformanceCase("State.listStateAndClearAll", async (tester) => {
    const [cleared, kept] = ["cleared", "kept"].map((what) => tester.key(what)) as [string, string];
    for (const key of [cleared, kept]) {
      const map = tester.ingress.objectClient(MapObject, key);
      for (const one of ["a", "b"]) await map.set({ key: one, value: `${one}-value` }, tester.once());
    }
    const map = tester.ingress.objectClient(MapObject, cleared);
    const entries = await map.clearAll(tester.once());
    assert.deepEqual(
      entries.toSorted((one, other) => one.key.localeCompare(other.key)),
      [
        { key: "a", value: "a-value" },
        { key: "b", value: "b-value" },
      ],
    );
    assert.equal(await map.get("a", tester.once()), "");
    assert.equal(await tester.ingress.objectClient(MapObject, kept).get("a", tester.once()), "a-value");
  }),

  conformanceCase("WorkflowAPI.setAndResolve", async (tester) => {
    const workflow = tester.ingress.workflowClient(BlockAndWaitWorkflow, tester.key("workflow"));
    const submitted = await workflow.workflowSubmit("Francesco");
    // If the server was killed before its first response arrived, the client's retry gets "PreviouslyAccepted".
    if (!tester.isKilled) assert.equal(submitted.status, "Accepted");
    await tester.until("a state", async () => (await workflow.getState(tester.once())) === "Francesco");
    await tester.insist(async () => workflow.unblock("Till", tester.once()));
    assert.equal(await workflow.workflowAttach(), "Till");
    assert.deepEqual(await workflow.workflowOutput(), { ready: true, result: "Till" });
    const again = await workflow.workflowSubmit("Francesco");
    assert.deepEqual([again.status, again.invocationId], ["PreviouslyAccepted", submitted.invocationId]);
  }),

  conformanceCase("Ingress.rawHandler", async (tester) => {
    const bytes = Uint8Array.from(randomBytes(RAW_BYTES));
    const options = rpc.opts<Uint8Array, Uint8Array>({
      ...tester.once<Uint8Array, Uint8Array>().opts,
      input: serde.binary,
      output: serde.binary,
    });
    const echoed = await tester.ingress.serviceClient(TestUtilsService).rawEcho(bytes, options);
    assert.deepEqual([...echoed], [...bytes]);
  }),

  // The handlers verify the signature in all cases. This case shows that they reject an unsigned request.
  {
    name: "ProxyRequestSigning.requestSigningPass",
    // The mode is irrelevant to this case. `SUSPENDED` is chosen because the kill suite does not use that mode.
    only: SUSPENDED,
    run: async (tester) => {
      assert.equal(await tester.ingress.objectClient(Counter, tester.key("signed")).get(tester.once()), 0);
      assert.equal(await askUnsigned(tester.addresses.handlersUrl, "/invoke/Counter/get"), UNAUTHORIZED);
    },
  },
];
