/** Preloaded into a test process. Prints the warnings of every test engine, even if the test has its own log. */
import { TestEngine } from "@holdfast/server/testing";

const open = TestEngine.open.bind(TestEngine);

TestEngine.open = (options, internals) => {
  const log: typeof options.log = (entry) => {
    if (entry.level === "warn") process.stdout.write(`${entry.service}/${entry.handler}: ${entry.message}\n`);
    options.log?.(entry);
  };
  return open({ ...options, log, warnings: true }, internals);
};
