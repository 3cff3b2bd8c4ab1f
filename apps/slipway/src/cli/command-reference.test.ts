import { it } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { ansiColors } from "../text/escape-for-terminal.ts";
import { createSlipwayCliProgram } from "./program.ts";
import { commandReference } from "./testing/command-reference.ts";

it("the command reference lists all commands and their options", () => {
  const terminal = {
    screen: { isTerminal: false, columns: 80, write: () => undefined },
    style: ansiColors(false),
    keys: undefined,
  };
  const program = createSlipwayCliProgram(() => () => Promise.resolve(), {
    program: "slipway",
    terminal,
    printError: () => undefined,
  });
  assertGenerated("docs/slipway/commands.md", commandReference(program), "commands");
});
