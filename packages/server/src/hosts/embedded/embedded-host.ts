/** What `Holdfast` runs on: a single engine with its own log, or a replica with a shared log. */

import type { HandlerEndpoint, Servable } from "@holdfast/protocol";
import { openDataDirectory } from "@holdfast/storage/data-directory";

import { type MetricSample, systemClock } from "../../base/index.ts";
import { Engine, type EngineOptions } from "../../runtime/index.ts";
import { type ClientBackend, directBackend } from "./client-backend.ts";
import type { EmbeddedCluster } from "./cluster-api.ts";
import type { InProcessConsoleServer } from "./embedded-console.ts";
import { type LeaderServiceDeps, type LeaderServices, startLeaderServices } from "./leader-services.ts";

export interface EmbeddedHost {
  readonly backend: ClientBackend;
  /** Undefined on a follower. */
  readonly leading: LeaderServices | undefined;
  readonly consoleUrl: string | undefined;
  /** The most recently recovered engine. */
  readonly engine: Engine;
  readonly cluster?: EmbeddedCluster;
  /** See `logFencingId`. */
  readonly fencingId?: string;
  measure?(): readonly MetricSample[];
}

export type EmbeddedHostSetup = Omit<LeaderServiceDeps, "consoleServer" | "cluster"> & {
  readonly options: {
    readonly dir: string;
    readonly services: readonly Servable[] | (() => readonly Servable[]);
    readonly onFailed?: (reason: Error) => void;
  };
  readonly drainMs: number;
  readonly onFailed: (reason: Error) => void;
  readonly bindConsole: () => Promise<InProcessConsoleServer | undefined>;
  readonly createEndpoints: (services: readonly Servable[]) => ReadonlyMap<string, HandlerEndpoint>;
  /** `startedAt` returns the time since which only this program's code has run, in epoch milliseconds. */
  readonly engineOptions: (startedAt: () => number) => Omit<EngineOptions, "log" | "store" | "onFailed">;
};

export async function openSingleHost(
  setup: EmbeddedHostSetup,
  opened: AsyncDisposableStack,
): Promise<EmbeddedHost> {
  const { options, onWarning, onFailed } = setup;
  const { dir, services } = options;
  const directory = opened.adopt(await openDataDirectory(dir, { onWarning }), (part) => part.close());
  const consoleServer = await setup.bindConsole();
  const { log, store, wasCrash } = directory;
  const endpoints = setup.createEndpoints(typeof services === "function" ? services() : services);
  const openedAt = systemClock.now();
  const engine = await Engine.open({
    ...setup.engineOptions(() => openedAt),
    log,
    store,
    wasCrash,
    endpoints,
    onFailed,
  });
  opened.defer(async () => {
    await engine.close();
    directory.recordShutdown(engine.health());
  });
  const leading = await startLeaderServices(engine, { ...setup, consoleServer }, opened);
  return {
    engine,
    backend: directBackend(engine, onWarning, leading),
    leading,
    consoleUrl: consoleServer?.url,
  };
}
