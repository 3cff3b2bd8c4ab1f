import { it } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { styleOf } from "../text/style.ts";
import { commandsDocument } from "./commands-document.ts";
import { createProgram } from "./program.ts";

it("the command reference lists all commands and their options", () => {
  const terminal = {
    screen: { isTerminal: false, columns: 80, write: () => undefined },
    style: styleOf(false),
    keys: undefined,
  };
  const program = createProgram(() => () => Promise.resolve(), {
    program: "slipway",
    terminal,
    printError: () => undefined,
  });
  assertGenerated("docs/slipway/commands.md", commandsDocument(program), "commands");
});
