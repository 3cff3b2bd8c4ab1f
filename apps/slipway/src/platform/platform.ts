import { join } from "node:path";

import { Holdfast } from "@holdfast/server";

import { findSource, requirePlan } from "../builders/source.ts";
import type { LocalImages } from "../images/local-images.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import type { Scope } from "../model/scope.ts";
import type { Core } from "../operations/core.ts";
import type { BegunDeployment } from "../operations/deployments.ts";
import { InstanceNews } from "../operations/instance-news.ts";
import { viewMachine, type MachineView } from "../operations/machine.ts";
import { Operations } from "../operations/operations.ts";
import { Watch } from "../operations/watch.ts";
import { whenServed } from "../operations/when-served.ts";
import { killLeftovers } from "../processes/leftovers.ts";
import type { Repositories } from "../sources/repositories.ts";
import { defineServices, servablesOf } from "../workflows/services.ts";
import { settleRestored } from "./backup/first-start.ts";
import { RunningBackups } from "./backup/running-backups.ts";
import type { Config } from "./config.ts";
import { programOf } from "./installation.ts";
import { disown, resumePaused } from "./left-running.ts";
import { openMachine, type LocalMachine, type PlatformEvents } from "./local-machine.ts";
import { upgradeData } from "./upgrade/upgrade.ts";

/**
 * Never suspects an invocation of a crash: builds and instances run in other processes, and users end this one as often as they
 * like.
 */
const CRASHES_MAX = 1_000_000;

export interface FolderDeployment {
  readonly directory: string;
  /** Names of project and environment, if the user gave them. */
  readonly project?: string;
  readonly environment?: string;
  readonly trigger: string;
  readonly actor: string;
}

/** A running Slipway: the durable part on Holdfast, and regions, edge and builder on this machine. */
export class Platform extends Operations {
  /** What was pushed with Git. */
  readonly repositories: Repositories;
  readonly images: LocalImages;
  readonly backups: RunningBackups;
  /** Number of processes of an earlier run that had to be ended. */
  readonly leftovers: number;
  readonly edgePort: number;
  readonly #closing = new AbortController();
  readonly #core: Core;
  readonly #engine: Holdfast;
  readonly #machine: LocalMachine;
  readonly #program: string;
  readonly #watch: Watch;
  readonly #news: InstanceNews;

  private constructor(parts: {
    readonly core: Core;
    readonly engine: Holdfast;
    readonly machine: LocalMachine;
    readonly program: string;
    readonly leftovers: number;
    readonly edgePort: number;
    readonly events: PlatformEvents;
  }) {
    const { core } = parts;
    const { onDeployment, onWarning } = parts.events;
    super(core, parts.machine.deploymentsDirectory, onDeployment);
    this.#core = core;
    this.#engine = parts.engine;
    this.#machine = parts.machine;
    this.#program = parts.program;
    this.#watch = new Watch(core, onWarning);
    this.#news = new InstanceNews(core, onWarning);
    this.leftovers = parts.leftovers;
    this.edgePort = parts.edgePort;
    this.repositories = parts.machine.repositories;
    this.images = parts.machine.images;
    this.backups = new RunningBackups(parts.machine, parts.engine, onWarning);
    core.certificates?.onChange((hosts) => {
      this.domains
        .certificatesChanged(hosts)
        .catch((error: unknown) => onWarning(`News of certificates were not noted: ${String(error)}`));
    });
    core.edge.onWanted((_, deployment) => {
      this.environments
        .wakeForVisitor(deployment)
        .catch((error: unknown) => onWarning(`A visitor cannot be served: ${String(error)}`));
    });
  }

  /** Recovers, and continues interrupted work. The caller must hold the lock on the data directory. */
  static async open(config: Config, events: PlatformEvents): Promise<Platform> {
    // 1. End processes of an earlier run, which could change the files that are read next.
    const leftovers = killLeftovers(config.dataDirectory);
    resumePaused(config.dataDirectory);
    const machine = await openMachine(config, events);
    const upgrade = await upgradeData(machine);
    if (upgrade !== undefined) events.onWarning(upgrade);
    await settleRestored(machine, events.onWarning);

    // 2. The machine is ready, so interrupted workflows can continue.
    const services = defineServices(machine);
    const engine = await Holdfast.open({
      dir: join(config.dataDirectory, "engine"),
      services: servablesOf(services),
      limits: { crashesMax: CRASHES_MAX },
      // Steps may be repeated, and the long ones are builds, which a stop does not wait for.
      drainTimeout: 0,
      log: ({ service, key, message }) => {
        // A wait for the store is shown as an attempt of its step.
        if (!message.includes(StoreUnavailableError.name)) events.onWarning(`${service}/${key}: ${message}`);
      },
      onWarning: events.onWarning,
    });
    const core: Core = { ...machine, engine, services };

    const projects = await machine.database.read.selectFrom("project").select("name").execute();
    await machine.repositories.keepOnly(projects.map(({ name }) => name));

    // 3. Start what has to run, and serve what is live.
    await machine.desired.apply();
    const edgePort = await machine.edge.listen(config.edgePort);
    const program = programOf(config.environment);
    return new Platform({ core, engine, machine, program, leftovers, edgePort, events });
  }

  /** Aborts when `close` begins. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  urlOf(host: string): string {
    return `http://${host}:${this.edgePort}`;
  }

  machine(scope?: Scope): Promise<MachineView> {
    const { dataDirectory } = this.#machine;
    return viewMachine(
      this.#core,
      { dataDirectory, program: this.#program, urlOf: (host) => this.urlOf(host) },
      scope,
    );
  }

  /** Directory of a deployment's logs. */
  directoryOf(deployment: string): string {
    return join(this.#machine.deploymentsDirectory, deployment);
  }

  /** Digest of a folder's present source. */
  digestOf(directory: string): Promise<string> {
    return this.#machine.uploads.digestOf(directory);
  }

  /**
   * Records a deployment of the application in a folder of this machine. It is carried out from here on. `Deployments.resume`
   * uploads the source.
   *
   * @throws TerminalError that says why, if there is nothing that can be deployed.
   */
  async deploy({ directory, ...wanted }: FolderDeployment): Promise<BegunDeployment> {
    const { name, folder } = findSource(directory, this.#machine.dataDirectory);
    if (!this.images.canRun) requirePlan(directory);
    const source = { kind: "directory", directory, ...(folder === undefined ? {} : { folder }) } as const;
    return this.deployments.create({ ...wanted, name, origin: directory, source });
  }

  /** Takes a source that is sent from another machine. */
  async acceptUpload(upload: string, pass: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#machine.ownUploads.accept(upload, pass, content);
  }

  /** Resolves when the live deployment of an environment is healthy, and answers its visitors. */
  whenServed(host: string, live: string, signal: AbortSignal): Promise<void> {
    return whenServed(this.#core, this.views, { host, live }, signal);
  }

  /** Stops everything. Interrupted deployments continue at the next start. With `keep`, edge and applications stay for that one. */
  async close(options: { readonly keep?: boolean } = {}): Promise<void> {
    this.#closing.abort();
    if (options.keep !== true) disown(this.#machine.dataDirectory);
    this.#machine.closeStore();
    await this.presence.ifThere(Promise.all([this.#watch.close(), this.#news.close()]));
    await this.#machine.edge.close(options);
    // Close the engine first: its steps may wait for regions, which answer nothing once they are closed.
    await this.#engine.close();
    await Promise.all(this.#machine.regions.map((region) => region.close(options)));
    await this.#core.database.close();
  }
}
