/** Checks the values and errors that handlers in Go and TypeScript receive from each other. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { lacksGo } from "../testing/go-checks.ts";
import { Deployment } from "./testing/deployment.ts";

test("values and errors cross between the languages", { skip: lacksGo, timeout: 900_000 }, async (t) => {
  await using deployment = new Deployment();
  await deployment.start();

  await t.test("Go calls TypeScript", async () => {
    assert.deepEqual((await deployment.ingress("/go-values/callPeer")).body, {
      result: "2026-01-02T03:04:05.678Z [0 255 7] map[a:1] [x] 9007199254740993",
      input:
        "{ bytes: 'AP8H', date: '2026-01-02T03:04:05.678Z', large: 9007199254740993n, map: { a: 1 }, set: [ 'x' ] }",
      noInput: "undefined",
      noResult: "<nil>",
      failure: "DeclinedError 402 declined map[account:9007199254740993]",
    });
  });

  await t.test("TypeScript calls Go", async () => {
    assert.deepEqual((await deployment.ingress("/ts-values/callPeer")).body, {
      result:
        "{ bytes: 'AP8H', date: '2026-01-02T03:04:05.678Z', large: 9007199254740993n, map: { a: 1 }, set: [ 'x' ] }",
      noResult: "undefined",
      invalidInput: "input-invalid 400",
      failure: "DeclinedError card-declined 402 charge: declined { account: 9007199254740993n }",
      forwardedFailure: "DeclinedError card-declined 402 declined { account: 9007199254740993n }",
    });
  });
});
