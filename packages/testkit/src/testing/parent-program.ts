/** Starts a child process that starts a grandchild, then prints both process ids and waits. */
import { Child } from "../child.ts";
import { TemporaryDirectory } from "../temporary-directory.ts";

const GRANDCHILD = "setInterval(() => {}, 1000)";
const CHILD = `
  const { spawn } = require("node:child_process");
  console.log(spawn(process.execPath, ["-e", ${JSON.stringify(GRANDCHILD)}]).pid);
  ${GRANDCHILD};
`;

const child = new Child({ command: process.execPath, args: ["-e", CHILD] });
const grandchild = await child.line("the id of the grandchild", Number);
console.log(JSON.stringify({ pids: [child.pid, grandchild], directory: new TemporaryDirectory().path }));
setInterval(() => {}, 1_000);
