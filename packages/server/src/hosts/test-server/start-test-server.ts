/** Starts a real server with temporary data, free loopback ports and a clock that moves only when a test advances it. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { TEST_START_TIME, TestClock } from "../../base/index.ts";
import { loadConfig } from "../standalone/config.ts";
import type { RunningServer, ServerOptions } from "../standalone/running-server.ts";
import { startStandalone } from "../standalone/server.ts";
import { ClockDriver } from "./clock-driver.ts";

export type TestServerOptions = Pick<ServerOptions, "onLog" | "onFailed"> & {
  /** The initial time of the clock, in epoch milliseconds. */
  readonly startTime?: number | undefined;
};

export type TestServer = Pick<RunningServer, "ingressUrl" | "adminUrl" | "data"> &
  AsyncDisposable & { readonly clock: ClockDriver };

/** Reads no settings file and no environment variable. Disposing of the server deletes its data. */
export async function startTestServer({
  startTime = TEST_START_TIME,
  ...hooks
}: TestServerOptions): Promise<TestServer> {
  await using opened = new AsyncDisposableStack();
  const data = await mkdtemp(join(tmpdir(), "holdfast-test-server-"));
  opened.defer(() => rm(data, { recursive: true, force: true }));
  const config = loadConfig({
    environment: {},
    arguments: {
      data,
      "ingress.host": "127.0.0.1",
      "ingress.port": 0,
      "admin.host": "127.0.0.1",
      "admin.port": 0,
      "logging.level": "warn",
      // The data is deleted, so the results of running steps are not worth waiting for.
      "session.drainTimeout": "0s",
    },
  });
  const clock = new TestClock(startTime);
  const server = await startStandalone({ config, ...hooks }, clock);
  opened.defer(() => server.close());
  const running = opened.move();
  return {
    ingressUrl: server.ingressUrl,
    adminUrl: server.adminUrl,
    data,
    clock: new ClockDriver(server.engine, clock),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
