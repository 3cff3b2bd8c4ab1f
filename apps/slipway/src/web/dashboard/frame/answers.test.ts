import assert from "node:assert/strict";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { Answers } from "./answers.ts";

const noErrors = (error: unknown): void => assert.fail(String(error));

it("a reopened page gets its cached response immediately, and then a fresh one", async () => {
  const answers = new Answers(noErrors);
  let count = 0;
  const question = { ask: () => Promise.resolve(++count), concerns: () => true };
  const leave = answers.watch("shop", question, () => undefined);
  await answers.changed();
  leave();
  const last = answers.get("shop").value;
  assert.ok(Number(last) >= 1);
  const renewed = Promise.withResolvers<void>();
  answers.watch("shop", question, renewed.resolve);
  assert.equal(answers.get("shop").value, last);
  await renewed.promise;
  assert.equal(answers.get("shop").value, Number(last) + 1);
});

it("changes during an in-flight request cause exactly one more request", async () => {
  const answers = new Answers(noErrors);
  const begun: Array<PromiseWithResolvers<string>> = [];
  const ask = (): Promise<string> => {
    const request = Promise.withResolvers<string>();
    begun.push(request);
    return request.promise;
  };
  answers.watch("shop", { ask, concerns: ({ projectId }) => projectId === "shop" }, () => undefined);
  await answers.changed({ projectId: "blog" });
  const changes = Array.from({ length: 100 }, () => answers.changed({ projectId: "shop" }));
  begun[0]?.resolve("old");
  await until(() => begun.length >= 2);
  begun[1]?.resolve("new");
  await Promise.all(changes);
  assert.equal(answers.get("shop").value, "new");
  assert.equal(begun.length, 2);
});

it("an error keeps the last response on the page", async () => {
  const seen: unknown[] = [];
  const answers = new Answers((error) => seen.push(error));
  const failure = new Error("no connection");
  let isLost = false;
  const ask = (): Promise<string> => (isLost ? Promise.reject(failure) : Promise.resolve("live"));
  answers.watch("shop", { ask, concerns: () => true }, () => undefined);
  await answers.changed();
  isLost = true;
  await answers.changed();
  assert.deepEqual(answers.get("shop"), { value: "live", error: failure });
  assert.deepEqual(seen, [failure]);
});
