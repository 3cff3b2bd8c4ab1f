/** Provokes every error that the Go SDK composes from a payload, and searches for the payload. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

import { Child, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { LeakSearch, MARKER } from "./testing/leak-search.ts";

const lacksGo = spawnSync("go", ["version"]).status !== 0 && "needs Go: https://go.dev/dl/";

test(
  "no error of the Go SDK takes a payload to a log, an alert, a trace or a viewer",
  { skip: lacksGo },
  async (t) => {
    using folder = new TemporaryDirectory();
    const directory = join(import.meta.dirname, "testing/payload-leaks-go");
    await runProgram("go", ["build", "-o", folder.file("handlers.exe"), "."], { directory });
    await using child = new Child({ command: folder.file("handlers.exe"), args: [] });
    const [, url] = await child.says(/^ready (\S+)/m);
    const search = await LeakSearch.start(t);
    await search.admin("POST /deployments", { url });

    for (const handler of ["result", "mapKey", "awaited", "mismatch", "input", "panic", "stepPanic"])
      await search.provoke(`/go/${handler}`);
    for (const due of [MARKER, `${MARKER}-2`])
      await search.ingress("/restate/events/placed", JSON.stringify({ due }));
    await search.untilFailed("batch", 2);
    await search.untilReported("go/mismatch", "go/input");

    assert.match(child.output, /rejecting the value[^]*no longer matches the journal[^]*cannot decode 2 of/);
    assert.deepEqual(await search.leaks(child.output, { services: ["go"] }), []);
  },
);
