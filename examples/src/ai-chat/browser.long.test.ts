/** Drives the chat example in Chromium. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";

import { Child, freePort, TemporaryDirectory, until } from "@holdfast/testkit";

import { IN_BROWSER, launch } from "../../../packages/ui/src/testing/browser.ts";

const countTo = (length: number): string => Array.from({ length }, (_, index) => index + 1).join(" ");

it("keeps a chat through a reload, a kill -9, an approval and a stop", IN_BROWSER, async () => {
  await using opened = new AsyncDisposableStack();
  const args = [
    join(import.meta.dirname, "server.ts"),
    String(await freePort()),
    opened.use(new TemporaryDirectory()).path,
  ];
  const start = async () => {
    const child = opened.use(
      new Child({ command: process.execPath, args, environment: { MODEL: undefined } }),
    );
    await child.says(/Open http/);
    return child;
  };
  let server = await start();
  const page = await opened.use(await launch()).newPage();
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error));
  const button = (name: string) => page.getByRole("button", { name });
  const answers = () => page.locator("article.assistant").allTextContents();
  const send = async (text: string) => {
    await page.getByLabel("Message").fill(text);
    await button("Send").click();
  };
  /** Waits until an answer has at least this many numbers. The text must never have a duplicate or a gap. */
  const counts = (index: number, length: number) =>
    until(async () => {
      const text = (await answers())[index] ?? "";
      const count = text.split(" ").length;
      if (text !== "") assert.equal(text, countTo(count));
      return count >= length && count;
    });
  const idle = () => until(() => button("Send").isEnabled());

  await page.goto(`http://127.0.0.1:${args[1]}`);
  await send("Count to 100");
  await counts(0, 3);
  await page.reload();
  await counts(0, 6);
  await server.kill();
  assert.ok((await counts(0, 6)) < 100, "the server was killed during the answer");
  server = await start();
  await counts(0, 100);
  await idle();

  await send("Refund my order");
  await button("Approve").waitFor();
  await server.kill();
  assert.doesNotMatch(server.output, /refunding/);
  server = await start();
  await page.reload();
  await button("Approve").click();
  await page.getByText("Your order has been refunded.").waitFor();
  await idle();
  assert.equal(server.output.match(/refunding order 4711/g)?.length, 1);

  await send("Count to 9999");
  await counts(2, 5);
  await button("Stop").click();
  await idle();
  await counts(2, 5);
  const shown = await answers();
  await page.reload();
  await idle();
  assert.deepEqual(await answers(), shown);
  assert.deepEqual([shown.length, errors, await page.getByRole("alert").count()], [3, [], 0]);
});
