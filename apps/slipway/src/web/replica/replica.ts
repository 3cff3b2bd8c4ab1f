/** The life of one replica: it joins as a standby, leads for at most one term, and exits. */

import { once } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import type { Servable } from "@holdfast/sdk/v1";
import { Holdfast, type LeadershipTerm } from "@holdfast/server";

import type { DbAvailability } from "../../database/availability.ts";
import { DatabaseError } from "../../database/database-error.ts";
import { currentMysqlPassword, toSharedLogUrl } from "../../database/mysql/address.ts";
import { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import { awaitsPasswordRotation } from "../../database/mysql/session.ts";
import { listenerUrl, listenOnFreePort } from "../../network/listen.ts";
import { UsageError, type Config } from "../../platform/config.ts";
import { identifyDatabase } from "../../platform/database/database-identity.ts";
import { locateDatabase } from "../../platform/database/database-location.ts";
import type { DbOutageOptions } from "../../platform/database/open-database.ts";
import { engineOptions } from "../../platform/engine-options.ts";
import type { LeaderParts } from "../../platform/platform-dependencies.ts";
import { DatabaseProbe } from "../../platform/replicas/database-probe.ts";
import {
  foreignLogError,
  mismatchError,
  openInstallation,
  type Installation,
} from "../../platform/replicas/installation.ts";
import { openLeaderDatabase } from "../../platform/replicas/leader-database.ts";
import { LeaderWatch } from "../../platform/replicas/leader-watch.ts";
import { requireReplicaConfig, type ReplicaConfig } from "../../platform/replicas/settings.ts";
import { KeyFileSecretCipher } from "../../secrets/secret-encryption.ts";
import { ApiForwarder, type ForwardTarget } from "./forwarder.ts";
import { LeaderReachability } from "./leader-reachability.ts";

const RETRY_MS = 1_000;
/** How long after `takeOverMs` a successor may need to announce itself. */
const ELECTION_MS = 20_000;
/** How long a leader without its database waits for the engine to resign. The standby otherwise treats its exit as a crash. */
const STEP_DOWN_MS = 5_000;
/** How long a leader delays its handover for requests that its successor cannot continue. */
const UNREPEATABLE_DRAIN_MS = 10_000;
/** How long background work can delay the resignation. No replica answers requests during this time. */
const RESIGN_MS = 3_000;
/** How long a replica keeps forwarding its open requests. It exceeds the time for which a request is held. */
const FINAL_DRAIN_MS = 38_000;
/** After this time, a replica that is shutting down exits. That is as safe as any crash. */
const SHUTDOWN_MS = 55_000;

export interface ReplicaOptions extends DbOutageOptions {
  readonly localToken: string;
  /** Aborts when the process is asked to stop. */
  readonly stopping: AbortSignal;
  /** Called with the API's local URL once the replica accepts commands. */
  readonly onJoined: (address: string) => void;
}

export class Replica {
  readonly #config: ReplicaConfig;
  readonly #options: ReplicaOptions;
  readonly #forwarder: ApiForwarder;
  readonly #watch: LeaderWatch;
  readonly #reachability: LeaderReachability;
  readonly #log: AutocommitClient;
  readonly #closed = new AbortController();
  readonly #elected = Promise.withResolvers<LeadershipTerm>();
  readonly #platformOpened = Promise.withResolvers<void>();
  readonly #deposed = Promise.withResolvers<void>();
  #services: readonly Servable[] = [];
  /** Set once the replica has joined. */
  #secrets: KeyFileSecretCipher | undefined = undefined;
  #probe: DatabaseProbe | undefined = undefined;
  /** Set once the leader has opened the database. */
  #availability: DbAvailability | undefined = undefined;
  #local: ForwardTarget | undefined = undefined;
  #engine: Holdfast | undefined = undefined;
  #joinedDatabase: string | undefined = undefined;
  #port = 0;
  #term = 0;
  #isResigning = false;

  constructor(config: Config, options: ReplicaOptions) {
    this.#config = requireReplicaConfig(config);
    if (locateDatabase(config.dataDirectory).kind !== "nowhere")
      throw new UsageError(
        `${config.dataDirectory} belongs to a single Slipway server, but a replica needs its own directory.\n` +
          "To move that installation, run: slipway move-to-replicas",
      );
    this.#options = options;
    if (this.#config.database.warning !== undefined) options.onWarning(`${this.#config.database.warning}.`);
    this.#watch = new LeaderWatch(this.#config.database);
    // Without the database, a lost leader cannot be replaced. `/readyz` has its own rule for that outage.
    this.#reachability = new LeaderReachability(
      () => (this.#term === 0 && this.#watch.isDatabaseAvailable ? this.#remoteTarget()?.url : undefined),
      this.#config.takeOverMs + ELECTION_MS,
    );
    this.#log = new AutocommitClient(this.#config.sharedLog);
    const { localToken, stopping } = options;
    this.#forwarder = new ApiForwarder({
      localToken,
      stopping,
      target: () => this.#local ?? this.#remoteTarget(),
      isReady: (ignoresDatabase) =>
        this.#secrets !== undefined &&
        !stopping.aborted &&
        !this.#reachability.isUnreachable() &&
        (ignoresDatabase || this.#watch.isDatabaseAvailable),
      isPassive: () => this.#watch.isPassive === true,
    });
    stopping.addEventListener("abort", () => {
      setTimeout(() => this.#exit("The shutdown has timed out."), SHUTDOWN_MS).unref();
    });
  }

  /** The token with which every replica forwards its local commands during this replica's term. */
  get leaderToken(): string {
    return this.#tokenOf(this.#term);
  }

  /** Runs as a standby until this replica is elected. If it is asked to stop first, shuts down and returns undefined. */
  async untilElected(): Promise<LeaderParts | undefined> {
    const { controlPort, apiHost, secretsKey } = this.#config;
    const stopped = once(this.#options.stopping, "abort").then(() => undefined);
    this.#port = await listenOnFreePort(this.#forwarder.server, controlPort, apiHost);
    const installation = await Promise.race([this.#waitForInstallation(), stopped]);
    const engine = installation && (await Promise.race([this.#openEngine(), stopped]));
    if (installation !== undefined && engine !== undefined) {
      if (installation.logId !== "" && installation.logId !== engine.cluster?.logId) throw foreignLogError();
      const secrets = (this.#secrets = new KeyFileSecretCipher({ key: secretsKey, salt: installation.salt }));
      void this.#watch.follow(this.#closed.signal);
      void this.#reachability.follow(this.#closed.signal, this.#options.onWarning);
      this.#probe = new DatabaseProbe(this.#config.takeOverMs, () => this.#isLeaderWaiting);
      void this.#probe.run(this.#config, this.#closed.signal);
      this.#options.onJoined(listenerUrl(apiHost, this.#port));
      this.#options.onWarning(`Joined as a standby at ${this.#advertisedUrl}`);
      const term = await Promise.race([stopped, this.#elected.promise]);
      if (term !== undefined) return { ...(await this.#takeOver(engine, installation, term)), secrets };
    }
    await this.close(async () => engine?.close());
    return undefined;
  }

  /** Sends requests to this process's API server from now on. Returns the URL for local clients. */
  serve(url: string): string {
    this.#local = { url, isLocal: true, token: this.leaderToken, signal: this.#closed.signal };
    return listenerUrl(this.#config.apiHost, this.#port);
  }

  /** Hands over. `resign` must close the engine, after which the successor answers the requests that are still open. */
  async close(resign: () => Promise<void>): Promise<void> {
    if (this.#local !== undefined) {
      await this.#watch.withdraw(this.#term);
      await this.#forwarder.drain("unrepeatable", UNREPEATABLE_DRAIN_MS);
    }
    this.#local = undefined;
    this.#isResigning = true;
    const timer = setTimeout(() => void this.#engine?.close(), RESIGN_MS);
    // The successor can take the database before everything has closed. Statements then wait forever.
    await Promise.race([resign(), this.#deposed.promise]);
    clearTimeout(timer);
    this.#forwarder.server.close();
    await this.#forwarder.drain("all", FINAL_DRAIN_MS);
    this.#closed.abort();
    await this.#log[Symbol.asyncDispose]();
  }

  get #advertisedUrl(): string {
    return listenerUrl(this.#config.advertiseHost, this.#port);
  }

  get #isLeaderWaiting(): boolean {
    return this.#term !== 0 && (this.#availability === undefined || this.#availability.reason !== undefined);
  }

  #tokenOf(term: number): string {
    if (this.#secrets === undefined) throw new Error("The replica has not joined yet.");
    return this.#secrets.derive(`leader token ${term}:`);
  }

  #remoteTarget(): ForwardTarget | undefined {
    const { leader } = this.#watch;
    if (leader === undefined || leader.url === "" || leader.url === this.#advertisedUrl) return undefined;
    return { ...leader, isLocal: false, token: this.#tokenOf(leader.term) };
  }

  async #waitForInstallation(): Promise<Installation> {
    const { onWarning, onDatabase } = this.#options;
    for (let reported = ""; ; await sleep(RETRY_MS)) {
      try {
        const installation = await openInstallation(this.#config);
        await using client = new AutocommitClient(this.#config.database);
        this.#joinedDatabase ??= await identifyDatabase(this.#config.database, (text) => client.run(text));
        return installation;
      } catch (error) {
        const isRotating = [this.#config.database, this.#config.sharedLog].some(awaitsPasswordRotation);
        if (!(error instanceof DatabaseError) || (error.code !== "database_away" && !isRotating)) throw error;
        if (error.message === reported) continue;
        reported = error.message;
        onDatabase?.(error.reason);
        onWarning(`Slipway is waiting for the database. ${reported.replaceAll("\n", " ")}`);
      }
    }
  }

  async #openEngine(): Promise<Holdfast> {
    const { dataDirectory, sharedLog, advertiseHost, peerPort, takeOverMs } = this.#config;
    // A cache from before a restore could be ahead of the log.
    const dir = join(dataDirectory, "log-cache");
    await rm(dir, { recursive: true, force: true });
    // Load the leader's modules now, so that a takeover does not wait for them.
    await import("../../runtimes/kubernetes/kubernetes-region.ts");
    if (this.#config.builds !== undefined) await import("../../build-jobs/job-builder.ts");
    return Holdfast.open({
      ...engineOptions(this.#options.onWarning, this.#config.sharedLogSlowAfterMs),
      dir,
      services: () => this.#services,
      cluster: {
        log: toSharedLogUrl(sharedLog),
        password: () => currentMysqlPassword(sharedLog),
        host: advertiseHost,
        port: peerPort,
        takeOverAfter: takeOverMs,
        finishUpgradeAfter: this.#config.finishUpgradeAfterMs,
        ephemeralDir: true,
        // The process exits when its term ends, but must keep repairing routes during an outage of the database.
        keepTermDuringOutage: true,
        whyUnfit: () => this.#whyUnfit(),
        onLeader: (term) => {
          this.#elected.resolve(term);
          return this.#platformOpened.promise;
        },
        onLeadershipLost: () => this.#onDeposed(),
      },
    });
  }

  async #takeOver(
    engine: Holdfast,
    joined: Installation,
    { epoch: term, logId }: LeadershipTerm,
  ): Promise<Omit<LeaderParts, "secrets">> {
    if (term <= joined.term)
      throw mismatchError("The shared log is older than the database: it lacks an election.");
    this.#term = term;
    this.#engine = engine;
    void this.#stepDownWithoutDatabase(engine);
    // A database may have been replaced while this replica was a standby.
    if ((await this.#waitForInstallation()).id !== joined.id) throw foreignLogError();
    const address = this.#advertisedUrl;
    const parts = await openLeaderDatabase(this.#config, this.#log, {
      installation: joined.id,
      term,
      logId,
      address,
      onDeposed: () => this.#onDeposed(),
      onWarning: this.#options.onWarning,
    });
    this.#availability = parts.database.presence;
    const startEngine = async (services: readonly Servable[]): Promise<Holdfast> => {
      this.#services = services;
      this.#platformOpened.resolve();
      await engine.cluster?.whenLeader();
      return engine;
    };
    return { ...parts, address, joinedDatabase: this.#joinedDatabase, startEngine, waitingEngine: engine };
  }

  /** Applies only to a standby. The engine would not replace a leader that is still waiting to open the database. */
  #whyUnfit(): string | undefined {
    if (this.#term !== 0) return undefined;
    if (this.#options.stopping.aborted) return "it is shutting down";
    return this.#probe?.canTakeOver === false ? "it cannot use Slipway's database" : undefined;
  }

  /** Ends the term once only another replica can use the database. An orderly shutdown would need that database. */
  async #stepDownWithoutDatabase(engine: Holdfast): Promise<void> {
    while (this.#probe?.shouldHandOver !== true || engine.cluster?.hasSuccessor !== true) {
      await sleep(RETRY_MS, undefined, { ref: false });
      if (this.#isResigning) return;
    }
    this.#options.onWarning("This replica cannot use the database, but another replica can. Handing over.");
    // If the database returns now, this replica must not accept requests for its closing engine.
    this.#local = undefined;
    await Promise.race([engine.close().catch(() => undefined), sleep(STEP_DOWN_MS)]);
    this.#onDeposed();
  }

  #onDeposed(): void {
    if (this.#isResigning) this.#deposed.resolve();
    else this.#exit("This replica is no longer the leader.");
  }

  /** Exits without cleanup, because everything that this process knows may be outdated. */
  #exit(reason: string): never {
    this.#options.onWarning(`${reason} Exiting.`);
    process.exit(1);
  }
}
