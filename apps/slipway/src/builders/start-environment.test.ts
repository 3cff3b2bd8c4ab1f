import assert from "node:assert/strict";
import { delimiter, join } from "node:path";
import { it } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { writeAppStartFiles, applyStartEnvFile } from "./start-environment.ts";

it("a build's variables and PATH can be applied without a POSIX shell", (t) => {
  const directory = temporaryDirectory(t);
  const values = [
    "",
    "plain",
    "it's",
    "''",
    'a "b" $c %d% $1',
    "C:\\new\\",
    "a\nexport B=b\n",
    "\r\n",
    "Zoë",
  ];
  const variables = Object.fromEntries(values.map((value, index) => [`V${index}`, value]));
  const prefix = writeAppStartFiles(
    directory,
    { environment: variables, path: ["a/bin", "b"], files: {} },
    {},
  );
  const environment = { PATH: "system", PORT: "80" };
  assert.deepEqual(applyStartEnvFile(directory, { commandLine: `${prefix}node .`, environment }), {
    commandLine: "node .",
    environment: {
      ...variables,
      PORT: "80",
      PATH: [join(directory, "a/bin"), join(directory, "b"), "system"].join(delimiter),
    },
  });
  const plain = { commandLine: "node .", environment };
  assert.deepEqual(applyStartEnvFile(directory, plain), plain);
});
