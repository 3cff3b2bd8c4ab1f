import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { it } from "node:test";

import { toCliProcess } from "./command-context.ts";

it("prints its own colors, and escapes all other control sequences on both outputs", () => {
  const stdout = Object.assign(new PassThrough({ encoding: "utf8" }), { isTTY: true });
  const stderr = new PassThrough({ encoding: "utf8" });
  const caller = toCliProcess({ env: {}, cwd: () => "/", stdout, stderr } as unknown as NodeJS.Process);
  const { screen, style } = caller.terminal;
  const message = "fix\u001B[31m\u009B2J\r\u202E\tdone\n";
  const escaped = "fix\\u001b[31m\\u009b2J\\r\\u202e\tdone\n";
  screen.write(style.red(message));
  assert.equal(stdout.read(), `\u001B[31m${escaped}\u001B[0m`);
  caller.printError(message);
  assert.equal(stderr.read(), `${escaped}\n`);
  screen.write(JSON.stringify({ message }));
  assert.deepEqual(JSON.parse(stdout.read() as string), { message });
});
