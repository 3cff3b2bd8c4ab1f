/** Tests how an invocation's page shows a question about lost commits, and its three answers. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service } from "@holdfast/sdk";

import { askCommitQuestion } from "../../../sdk/src/testing/commit-question.ts";
import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";

const LOST = {
  id: "0b6f6e0c-5d0e-4c59-9a5e-0d1f4f6a7b21",
  invocationId: "inv_lost",
  step: "bills/pay/book",
  committedAt: 1_700_000_000_000,
  evidence: 'input: "ada"\nrun "list": [1,2]',
  result: '"receipt-17"',
};
const QUESTION = {
  fingerprint: "f1",
  step: "bills/pay/book",
  evidence: 'input: "ada"\nrun "list": [3,2]',
  lost: [LOST, { ...LOST, id: "erased", evidence: "", result: "(erased)" }],
  hasMore: false,
};
// The step asks as a transaction does after a restore.
const bills = service("bills", {
  pay: (ctx) => {
    const { attempt } = ctx;
    return ctx.run("book", () => (attempt === 1 ? askCommitQuestion(QUESTION) : 1));
  },
});

describe("a question about lost commits in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([bills]);
  const ask = async (): Promise<string> => {
    const id = await harness.send(["bills", "pay"]);
    await harness.reaches("bills", "pay", ({ hasCommitQuestion }) => hasCommitQuestion === true);
    return id;
  };

  for (const [label, answer] of [
    ["Reuse this commit", LOST.id],
    ["Commit as new work", "new"],
    ["Commit and stop asking", "all-new"],
  ])
    test(`shows both sides, and "${label}" answers`, async () => {
      const id = await ask();
      const page = await harness.open(`/invocations/${id}`);
      for (const text of ["[3,2]", "[1,2]", "receipt-17", `${id} --attempt 1 --as ${answer}`, "was erased"])
        await page.getByText(text).first().waitFor();
      assert.equal(await page.getByRole("button", { name: "Resume" }).count(), 0);
      await press(page, `${label}…`);
      const [request] = await Promise.all([
        page.waitForRequest(/resolve-commit/),
        page.getByRole("button", { name: label, exact: true }).click(),
      ]);
      assert.deepEqual(request.postDataJSON(), { answer, attempt: 1 });
      await harness.reaches("bills", "pay", ({ result }) => result === "success");
    });

  test("shows a viewer no payloads and no buttons, and passes the usability checks", async () => {
    const id = await ask();
    const page = await harness.open(`/invocations/${id}`, TOKENS["vera:viewer"]);
    await page.getByText("requires the operator role").first().waitFor();
    assert.doesNotMatch(
      await page.locator("main").innerText(),
      /\[1,2\]|\[3,2\]|receipt-17|Commit as new work/,
    );
    await harness.checkUse([`/invocations/${id}`]);
  });
});
