/**
 * Serves restored data until an operator activates it. It opens no workflow engine, region, builder, store or edge proxy, so it
 * can neither start a process nor reach another system. A replica's engine waits for `LeaderParts.startEngine` meanwhile.
 *
 * Crash argument: an activation is one transaction. Everything after it is an ordinary start, which the next start repeats.
 */

import { join } from "node:path";

import { markActive, readPassiveStatus } from "../database/restore-records.ts";
import { TrafficHistory } from "../database/traffic-history.ts";
import { errorSummary } from "../model/error-messages.ts";
import type { Region } from "../model/interfaces/region.ts";
import type { PassiveStatus } from "../model/passive-status.ts";
import { LOCAL_DOMAIN } from "../model/public-hosts.ts";
import type { ReplicaStatus } from "../model/replica-status.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import { passiveError, RefusedError, type OperationDeps } from "../operations/dependencies.ts";
import { readSlipwayHostView, type SlipwayHostView } from "../operations/host-view.ts";
import { SlipwayOperations } from "../operations/operations.ts";
import { TrafficStats } from "../operations/traffic.ts";
import type { Config } from "./config.ts";
import { slipwayCommandName } from "./installation.ts";
import type { StoredData } from "./platform-dependencies.ts";
import { createAppAddresses, urlOfHost } from "./public-address.ts";
import { slipwaySystemClock } from "./system-clock.ts";

/** The dependencies that read requests use. The API rejects all other requests before they reach an operation. */
type ReadDeps = Pick<
  OperationDeps,
  | "database"
  | "secrets"
  | "clock"
  | "baseDomain"
  | "publicDomains"
  | "addresses"
  | "instancesMax"
  | "isPassive"
> & {
  readonly regions: readonly Pick<Region, "name" | "list">[];
  readonly engine: Pick<OperationDeps["engine"], "describe">;
  readonly builder: Pick<OperationDeps["builder"], "placeOf">;
  readonly edge: Pick<OperationDeps["edge"], "takeSamples">;
};

export class PassivePlatform extends SlipwayOperations {
  readonly passive: PassiveStatus;
  readonly traffic: TrafficStats;
  readonly backups = { make: rejectAsPassive };
  readonly acceptUpload = rejectAsPassive;
  readonly deploy = rejectAsPassive;
  readonly finishUpgrade = rejectAsPassive;
  readonly #config: Config;
  readonly #deps: OperationDeps;
  readonly #leader: StoredData["leader"];
  readonly #activated = Promise.withResolvers<void>();
  readonly #replaced = Promise.withResolvers<void>();

  private constructor(
    config: Config,
    { database, secrets, leader }: StoredData,
    passive: PassiveStatus,
    onWarning: (message: string) => void,
  ) {
    const regions = [...config.regions, ...config.kubernetes.map(({ name }) => name)];
    const readDeps: ReadDeps = {
      database,
      secrets,
      clock: slipwaySystemClock,
      baseDomain: LOCAL_DOMAIN,
      publicDomains: config.publicDomains,
      addresses: createAppAddresses(config),
      instancesMax: config.instancesMax,
      isPassive: true,
      regions: regions.map((name) => ({ name, list: () => [] })),
      engine: { describe: () => undefined },
      builder: { placeOf: () => undefined },
      edge: { takeSamples: () => [] },
    };
    const deps = readDeps as OperationDeps;
    super(deps, join(config.dataDirectory, "deployments"));
    this.passive = passive;
    this.traffic = new TrafficStats(deps, new TrafficHistory(undefined, onWarning));
    this.#config = config;
    this.#deps = deps;
    this.#leader = leader;
  }

  /** Returns undefined if the data is active. */
  static async open(
    config: Config,
    stored: StoredData,
    onWarning: (message: string) => void,
  ): Promise<PassivePlatform | undefined> {
    const passive = await readPassiveStatus(stored.database.read);
    return passive && new PassivePlatform(config, stored, passive, onWarning);
  }

  /** Resolves when an activation has been stored. */
  get activated(): Promise<void> {
    return this.#activated.promise;
  }

  /** Resolves only after `markReplaced`, so that the client's next request finds an active Slipway. */
  async activate(actor: string): Promise<void> {
    const { database, clock } = this.#deps;
    await database.change((change) => markActive(change, actor, clock.now()));
    this.#activated.resolve();
    await this.#replaced.promise;
  }

  /** Call this once the active platform serves the API. */
  markReplaced(): void {
    this.#replaced.resolve();
  }

  /** Call this if the start fails after the activation. */
  markFailed(error: unknown): void {
    const message = `The data is now active, but Slipway could not start: ${errorSummary(error)}`;
    this.#replaced.reject(new RefusedError("conflict", message, "Fix the cause, and start Slipway again."));
  }

  urlOf(host: string): string {
    return urlOfHost(host, this.#config.edgePort, this.#config.publicProxy);
  }

  machine(scope?: ProjectScope, role: ReplicaStatus["role"] = "leader"): Promise<SlipwayHostView> {
    const { dataDirectory, environment, restoreWindowMs } = this.#config;
    const leader = this.#leader;
    const cluster = leader?.waitingEngine.cluster;
    return readSlipwayHostView(
      this.#deps,
      {
        dataDirectory,
        program: slipwayCommandName(environment),
        restoreWindowMs,
        passive: this.passive,
        replica: leader && {
          role,
          leader: leader.address,
          epoch: leader.leadership.epoch,
          ...(cluster && { format: cluster.format }),
        },
        urlOf: (host) => this.urlOf(host),
      },
      scope,
    );
  }
}

function rejectAsPassive(): Promise<never> {
  return Promise.reject(passiveError());
}
