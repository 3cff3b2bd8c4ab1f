import assert from "node:assert/strict";
import { test } from "node:test";

import { HoldfastClientError } from "@holdfast/client";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { usageError } from "./cli-error.ts";
import { errorReportLines, toErrorReport } from "./error-report.ts";
import { runInProcess } from "./testing/run-in-process.ts";

function answered(status: number, source: HoldfastClientError["source"]): HoldfastClientError {
  return new HoldfastClientError("It did not work", { code: "some-code", status, hint: "Do this.", source });
}

test("the exit code depends on the status of the server's response", () => {
  for (const [status, expected] of [
    [400, 1],
    [401, 1],
    [404, 3],
    [410, 3],
    [409, 4],
    [425, 4],
    [500, 1],
    [0, 5],
  ] as const) {
    assert.equal(toErrorReport(answered(status, "admin")).exitCode, expected, `status ${status}`);
  }
});

test("a handler failure has exit code 1 regardless of its status", () => {
  for (const status of [404, 409, 500])
    assert.equal(toErrorReport(answered(status, "invocation")).exitCode, 1);
});

test("the hint for a 401 response names the rejected token, or the variables to set", () => {
  const own = { HOLDFAST_ADMIN_TOKEN: "own" };
  for (const [source, variables, expected] of [
    ["admin", { HOLDFAST_TOKEN: " " }, /Set HOLDFAST_TOKEN or HOLDFAST_ADMIN_TOKEN\./],
    ["admin", own, /rejected the token in HOLDFAST_ADMIN_TOKEN\./],
    ["admin", { ...own, HOLDFAST_TOKEN: "given" }, /rejected the token in HOLDFAST_TOKEN\./],
    [
      "admin",
      { ...own, HOLDFAST_ADMIN_URL: "https://admin.example.com" },
      /does not use HOLDFAST_ADMIN_TOKEN/,
    ],
    ["ingress", own, /requires a token\. Set HOLDFAST_CALLER_TOKEN /],
    ["ingress", { HOLDFAST_CALLER_TOKEN: "given" }, /rejected the token in HOLDFAST_CALLER_TOKEN\./],
  ] as const) {
    const options = { code: "unauthorized", status: 401, hint: "Send a header.", source };
    const error = new HoldfastClientError("No token", options);
    assert.match(toErrorReport(error, { variables }).hint, expected);
  }
});

test("with --admin-url, the hint for a 401 response says that HOLDFAST_ADMIN_TOKEN is not used", async (t) => {
  const token = "a".repeat(32);
  const { server } = await QueryHarness.start(t, [], { "admin.token": token });
  const variables = { HOLDFAST_ADMIN_TOKEN: token };
  const { stderr } = await runInProcess(["services", "list", "--admin-url", server.adminUrl], { variables });
  assert.match(stderr, /Set HOLDFAST_TOKEN\. The CLI does not use HOLDFAST_ADMIN_TOKEN/);
});

test("only a bug in the CLI shows a stack trace", () => {
  assert.match(toErrorReport(new TypeError("x is not a function")).message, /at .*error-report\.test/);
  const enoent = Object.assign(new Error("ENOENT: no such file"), { code: "ENOENT", syscall: "open" });
  assert.deepEqual(toErrorReport(enoent), { error: "ENOENT", message: "ENOENT: no such file", exitCode: 1 });
  assert.equal(toErrorReport("a text").message, "a text");
});

test("the message, details, hint, id and code are printed in that order", () => {
  const error = new HoldfastClientError("The input does not match", {
    code: "input-invalid",
    status: 400,
    hint: "Look at the details.",
    source: "ingress",
    invocationId: "inv_1",
    details: {
      problems: [
        { at: "/a", message: "is missing" },
        { at: "", message: "is no\u001b[0m object" },
      ],
    },
  });
  assert.deepEqual(errorReportLines(toErrorReport(error)), [
    "Error: The input does not match",
    "       /a: is missing",
    "       is no\\u001b[0m object",
    "Hint:  Look at the details.",
    "ID:    inv_1",
    "Code:  input-invalid  (docs/errors.md#input-invalid)",
  ]);
});

test("a prefix of exactly one candidate suggests that candidate", () => {
  const meant = { word: "dep", candidates: ["deployments", "doctor"] };
  assert.equal(toErrorReport(usageError("no", { meant })).hint, 'Did you mean "deployments"?');
  const unclear = { word: "d", candidates: ["deployments", "doctor"] };
  assert.equal(
    toErrorReport(usageError("no", { meant: unclear, hint: "There are two." })).hint,
    "There are two.",
  );
});
