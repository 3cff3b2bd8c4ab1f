import assert from "node:assert/strict";
import { it } from "node:test";

import { startsWithEntrypoint } from "./entrypoint-wrappers.ts";

it("resolves a command's program with the image's WORKDIR and PATH", () => {
  const commands = ["/opt/start", "start", "./start", "/start", "sh start"];
  const matching = (lookup) =>
    commands.filter((command) => startsWithEntrypoint(command.split(" "), ["/opt/start"], lookup));
  assert.deepEqual(matching({}), ["/opt/start"]);
  assert.deepEqual(matching({ workingDir: "/opt" }), ["/opt/start", "./start", "sh start"]);
  assert.deepEqual(matching({ searchPath: "/bin:/opt" }), ["/opt/start", "start", "sh start"]);
});
