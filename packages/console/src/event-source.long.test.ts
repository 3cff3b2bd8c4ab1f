/** Tests a stream with the EventSource of a real browser. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { startStreamServer, tokensFor, writer } from "../../client/src/testing/stream-server.ts";
import { IN_BROWSER, launch } from "../../ui/src/testing/browser.ts";

it(
  "resumes a cross-origin EventSource after a restart, and stops it after the end of an invocation",
  IN_BROWSER,
  async () => {
    await using site = createServer((_req, res) => res.end("<!doctype html>")).listen(0, "127.0.0.1");
    await once(site, "listening");
    const origin = `http://127.0.0.1:${site.address().port}`;
    await using server = await startStreamServer({
      ...tokensFor("backend"),
      "ingress.corsOrigins": [origin],
    });
    const write = (item) => server.client.send(writer.write, { name: "chat/1", items: [item] });
    const old = await write("old");
    await old.attach();
    await using browser = await launch();
    const page = await browser.newPage();
    await page.goto(origin);
    const url = `${server.url}/restate/streams/chat/1?token=${await server.client.streamToken("chat/1")}`;
    const open = (address) =>
      page.evaluateHandle((provided) => {
        const source = Object.assign(new globalThis.EventSource(provided), { seen: [] });
        source.addEventListener("message", ({ data }) => source.seen.push(JSON.parse(data).value ?? "end"));
        return source;
      }, address);

    const live = await open(`${url}&from=now`);
    await until(() => live.evaluate(({ readyState, OPEN }) => readyState === OPEN), "the connection");
    await server.restart();
    await write("né\n1");
    await until(() => live.evaluate(({ seen }) => seen.length >= 2), "the new item");
    assert.deepEqual(await live.evaluate(({ seen }) => seen), ["né\n1", "end"]);

    const single = await open(`${url}&invocation=${old.invocationId}`);
    await until(() => single.evaluate(({ readyState, CLOSED }) => readyState === CLOSED), "status 204");
    assert.deepEqual(await single.evaluate(({ seen }) => seen), ["old", "end"]);
  },
);
