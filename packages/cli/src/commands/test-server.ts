import { rmSync } from "node:fs";

import { startTestServer, type TestServer } from "@holdfast/server/test-server";

import { usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { createShutdownSignal } from "../server/shutdown-signal.ts";
import { engineFailureExitCode } from "../server/start-failure.ts";
import { answerClockRequests, TEST_TIME_MAX } from "../server/test-clock-requests.ts";

export const testServer: CliCommand = defineCommand({
  description:
    "For the automated tests of handlers in any language. The server uses temporary data and free ports on 127.0.0.1, and ignores settings files " +
    'and HOLDFAST_ variables. It prints its addresses as one JSON line. Its clock stands still until it reads a line such as {"advanceMs":60000} ' +
    "from standard input. When standard input closes, the server stops and deletes its data. See docs/reference/test-server.md.",
  options: {
    "start-time": stringFlag("TIME", "initial time of the clock; default 2030-01-01T00:00:00Z"),
  },
  examples: [
    {
      line: "holdfast test-server --start-time 2031-03-30T00:00:00Z",
      help: 'the first line is {"ingressUrl":…,"adminUrl":…,"now":…}',
    },
  ],
  async run({ options, environment }) {
    const { stdin, stdout, stderr } = environment;
    const send = (line: object): void => void stdout.write(`${JSON.stringify(line)}\n`);
    using stop = createShutdownSignal(() => {});
    await using server: TestServer = await startTestServer({
      startTime: parseStartTime(options["start-time"]),
      onLog: ({ level, message }) => void stderr.write(`${level}: ${message}\n`),
      onFailed: (reason) => process.exit(engineFailureExitCode(reason)),
    });
    const { ingressUrl, adminUrl, data, clock } = server;
    // Covers the exits that skip the shutdown, such as a failed engine or a test process that has closed the output.
    process.once("exit", () => rmSync(data, { recursive: true, force: true }));
    send({ ingressUrl, adminUrl, data, now: clock.now() });
    await answerClockRequests(clock, stdin, send, stop);
    return ExitCode.ok;
  },
});

const TIMESTAMP = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

function parseStartTime(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const time = TIMESTAMP.test(text) ? Date.parse(text) : Number.NaN;
  // In the protocol, the time 0 means that there is no test clock.
  if (time > 0 && time <= TEST_TIME_MAX) return time;
  throw usageError(`--start-time must be a time after the start of 1970, but is ${JSON.stringify(text)}`, {
    hint: "Specify the date, time and offset, such as 2030-01-01T00:00:00Z.",
  });
}
