import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { pipeline, type Duplex, type Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";

import type { CommandOutputChunk } from "../../model/interfaces/region.ts";
import { lostContainerFilesText } from "../../model/lost-container-files-text.ts";
import { SIGTERM } from "../../model/stop-signal.ts";
import { findOwnedProcesses, killOrphans, signalProcess } from "../../processes/orphans.ts";
import { toExitStatus, waitAtMost, type ExitStatus } from "../../processes/process-group.ts";
import type { ContainerSpec } from "./container-spec.ts";
import {
  DockerApiClient,
  EngineGone,
  EngineRefusal,
  isDockerNotFound,
  demuxOutput,
} from "./docker-api-client.ts";
import { EPHEMERAL_FILE_LIST_NAME, listEphemeralContainerFiles } from "./ephemeral-files.ts";
import { stopContainer } from "./graceful-stop.ts";

const LINK = /^(\w+_URL)=http:\/\/127\.0\.0\.1:(\d+)$/;
/** The delay between attempts to reach the engine, in milliseconds. */
const PAUSE_MS = 500;
/** How long to wait for an instance's remaining output after it exits, in milliseconds. */
const FINAL_OUTPUT_MS = 2_000;
/** The default of `ContainerSpec.engineWaitMs`. */
const ENGINE_WAIT_MS = 60_000;
/**
 * The interval at which the request that waits for the container's exit is reissued, in milliseconds. Reissuing it detects a
 * hung engine.
 */
const RENEW_MS = 30_000;
const MEGABYTE = 1024 * 1024;
const SIGKILL = 9;
const KILLED = 137;
/** The Docker and podman statuses of a container that has never run. */
const NOT_STARTED = ["created", "configured", "initialized"];
/** Matches podman's error when catatonit is not installed. */
const NO_INIT = /container-init binary not found|lookup init binary/;

export interface ContainerRunCallbacks {
  /** Receives output. A returned promise applies backpressure to the container. */
  readonly onOutput: (output: CommandOutputChunk) => void | Promise<void>;
  /** Receives messages from Slipway, as opposed to the program's own output. */
  readonly onNote: (text: string) => void;
  readonly input?: Readable;
}

interface Inspected {
  readonly State: {
    readonly Status: string;
    readonly Running: boolean;
    readonly ExitCode: number;
    readonly OOMKilled: boolean;
  };
  readonly NetworkSettings: { readonly Networks?: Record<string, { readonly IPAddress: string }> | null };
}

/**
 * One run of a container. This is the container counterpart of `Program`. The container counts as running until its exit is
 * confirmed, because the next version takes over its files once it has exited. While the engine is unreachable, the
 * container's processes are found on the host by their environment variables.
 */
export class ContainerRun {
  /** A container has no process group on the host. */
  readonly pid = undefined;
  /** Resolves when the container has exited and all its output has been received. */
  readonly exited: Promise<ExitStatus>;
  readonly #run: ContainerSpec;
  readonly #listener: ContainerRunCallbacks;
  readonly #engine: DockerApiClient;
  readonly #relays: HostPortRelays | undefined;
  /** Timers that each kill the container when they fire. */
  readonly #overdue: NodeJS.Timeout[] = [];
  /** The most recent termination request. */
  #signal: "stop" | "kill" | undefined = undefined;
  #graceMs = 0;
  #hasInit = true;
  #isCutOff = false;
  #id: string | undefined = undefined;
  #isRunning = false;
  /**
   * Whether the container's processes have been seen on the host. They are invisible if the engine runs in a virtual
   * machine.
   */
  #isVisible = false;
  #connection: Duplex | undefined = undefined;
  #reading: Promise<void> = Promise.resolve();

  constructor(run: ContainerSpec, listener: ContainerRunCallbacks) {
    this.#run = run;
    this.#listener = listener;
    this.#engine = new DockerApiClient(run.socket);
    this.#relays = run.gateway === undefined ? undefined : new HostPortRelays(run.gateway);
    this.exited = this.#runOnce();
  }

  /** Asks the container to stop, and kills it after `graceMs`. Further calls can only shorten the grace period. */
  end(graceMs: number): void {
    if (this.#overdue.length === 0) {
      this.#graceMs = graceMs;
      void this.#send("stop");
    }
    this.#overdue.push(setTimeout(() => void this.#send("kill"), graceMs));
  }

  async #runOnce(): Promise<ExitStatus> {
    try {
      await this.#start();
      const end = await this.#untilEnded();
      // A command's output must be delivered in full, even to a slow reader.
      await (this.#listener.input === undefined ? waitAtMost(FINAL_OUTPUT_MS, this.#reading) : this.#reading);
      if (this.#signal === undefined && !this.#isCutOff) await this.#reportUnsavedFiles();
      return end;
    } catch (error) {
      const reason = `it could not be started: ${(error as Error).message}`;
      return { code: undefined, reason, isEngineGone: error instanceof EngineGone };
    } finally {
      this.#isRunning = false;
      this.#relays?.close();
      this.#connection?.destroy();
      // If this removal fails or is skipped, the instance's next run removes the container. If there is no next run, Slipway
      // removes the container after the instance's directory has been deleted.
      if (this.#id !== undefined && !this.#isCutOff)
        await this.#engine.remove(this.#id).catch(() => undefined);
      for (const timer of this.#overdue) clearTimeout(timer);
    }
  }

  async #start(): Promise<void> {
    await this.#engine.remove(this.#run.name);
    const { definition } = this.#run;
    const variables = (await this.#relays?.open(definition.Env)) ?? definition.Env;
    const create = async (hasInit: boolean): Promise<void> => {
      this.#hasInit = hasInit;
      const body = { ...definition, Env: variables, HostConfig: { ...definition.HostConfig, Init: hasInit } };
      const path = `/containers/create?name=${this.#run.name}`;
      this.#id = (await this.#engine.call<{ readonly Id: string }>("POST", path, { body })).Id;
    };
    // PID 1 ignores signals that it has no handler for. With an init process as PID 1, the program reacts to signals as
    // usual.
    await create(true).catch((error: Error) =>
      NO_INIT.test(error.message) ? create(false) : Promise.reject(error),
    );
    await this.#attach();
    if (this.#signal !== undefined) throw new Error("a stop was requested");
    // The container may have started even if the engine did not respond.
    await this.#engine.call("POST", `/containers/${this.#id}/start`).catch((error: unknown) => {
      if (!(error instanceof EngineGone)) throw error;
    });
    this.#isRunning = true;
    if (this.#connection !== undefined) this.#listener.input?.pipe(this.#connection);
    if (this.#signal !== undefined) void this.#send(this.#signal);
  }

  async #attach(): Promise<void> {
    const connection = await this.#engine.attach(this.#id ?? "", this.#listener.input !== undefined);
    this.#connection = connection;
    this.#reading = (async () => {
      for await (const output of demuxOutput(connection)) await this.#listener.onOutput(output);
    })();
  }

  async #untilEnded(): Promise<ExitStatus> {
    const path = `/containers/${this.#id}`;
    for (let deadline: number | undefined; ;) {
      try {
        this.#isVisible ||= this.#processes().length > 0;
        const { State: state, NetworkSettings } = await this.#engine.call<Inspected>("GET", `${path}/json`, {
          idleMs: RENEW_MS,
        });
        const wasCutOff = this.#isCutOff;
        [this.#isCutOff, deadline] = [false, undefined];
        if (!state.Running) return this.#exitStatus(state);
        this.#relays?.admit(Object.values(NetworkSettings.Networks ?? {}).map(({ IPAddress }) => IPAddress));
        if (wasCutOff) {
          this.#connection?.destroy();
          await this.#attach();
          this.#listener.onNote(
            "the container engine is available again. Output written during the outage is missing from this log",
          );
          if (this.#signal !== undefined && !this.#isVisible) void this.#send(this.#signal);
        }
        this.#isVisible ||= this.#processes().length > 0;
        const renew = this.#run.needsCode === true ? AbortSignal.timeout(RENEW_MS) : undefined;
        await this.#engine
          .call("POST", `${path}/wait`, { idleMs: 0, ...(renew && { signal: renew }) })
          .catch((error: unknown) => (renew?.aborted === true ? undefined : Promise.reject(error)));
      } catch (error) {
        const { message } = error as Error;
        if (isDockerNotFound(error)) return { code: undefined, reason: "its container was removed" };
        const isEngineGone = error instanceof EngineGone;
        if (!this.#isCutOff) this.#listener.onNote(message);
        this.#isCutOff = true;
        const { needsCode = false, engineWaitMs = ENGINE_WAIT_MS } = this.#run;
        if (this.#processes().length === 0) {
          if (this.#isVisible && (!needsCode || this.#signal !== undefined))
            return { code: undefined, reason: `its container exited, and ${message}`, isEngineGone };
          deadline ??= performance.now() + engineWaitMs;
          if (needsCode && performance.now() >= deadline)
            return {
              code: undefined,
              reason: `its exit code is unknown, because ${message}. It may have completed`,
              isEngineGone,
            };
        }
        await delay(PAUSE_MS);
      }
    }
  }

  async #reportUnsavedFiles(): Promise<void> {
    const paths = await listEphemeralContainerFiles(this.#engine, this.#id ?? "");
    if (paths.length === 0) return;
    this.#listener.onNote(`the program ${lostContainerFilesText(paths)}`);
    const file = join(dirname(this.#run.home), EPHEMERAL_FILE_LIST_NAME);
    await writeFile(file, JSON.stringify(paths)).catch(() => undefined); // The warning is already in the log.
  }

  #exitStatus({ Status: status, ExitCode: code, OOMKilled: hadNoMemory }: Inspected["State"]): ExitStatus {
    // An engine that was killed while starting the container has not recorded the start, and reports exit code 0 regardless
    // of the outcome.
    if (code === 0 && NOT_STARTED.includes(status))
      return {
        code: undefined,
        reason: "the container engine was interrupted while starting the container",
      };
    const limit = this.#run.definition.HostConfig.Memory;
    if (limit === undefined || code === 0) return toExitStatus(code, null);
    const advice = `exceeding its memory limit of ${Math.round(limit / MEGABYTE)} MB. Raise "memory" in slipway.json`;
    if (hadNoMemory) return { code, reason: `it was killed for ${advice}`, isOutOfMemory: true };
    // Some engines report the exit before they set `OOMKilled`.
    const isLikely = code === KILLED && this.#signal === undefined;
    return isLikely
      ? { code, reason: `it was killed, most likely for ${advice}`, isOutOfMemory: true }
      : toExitStatus(code, null);
  }

  async #send(request: "stop" | "kill"): Promise<void> {
    this.#signal = request;
    if (!this.#isRunning) return;
    const { home, definition } = this.#run;
    const signal = request === "kill" ? SIGKILL : Number(definition.StopSignal ?? SIGTERM);
    if (request === "stop" && this.#hasInit && (await stopContainer(home, signal, this.#graceMs))) return;
    const path = `/containers/${this.#id}/kill?signal=${signal}`;
    // Also kill the processes directly, in case the engine hangs.
    if (request === "kill") killOrphans(home);
    try {
      await this.#engine.call("POST", path);
    } catch (error) {
      if (error instanceof EngineRefusal) return; // The container has already exited.
      for (const pid of this.#processes()) signalProcess(pid, signal);
    }
  }

  #processes(): readonly number[] {
    // On other systems, containers run in a virtual machine.
    return process.platform === "linux" ? findOwnedProcesses(this.#run.home) : [];
  }
}

/**
 * Lets a container on its own network reach other projects. Links point to the host's loopback interface, which the
 * container cannot reach. Each link therefore gets a relay port on the container's gateway, which accepts only this
 * container.
 */
class HostPortRelays {
  readonly #gateway: string;
  readonly #servers: Server[] = [];
  readonly #guests = new Set<Socket>();
  readonly #addresses = Promise.withResolvers<readonly string[]>();

  constructor(gateway: string) {
    this.#gateway = gateway;
  }

  /** Opens the relays. Takes variables as "NAME=value" and returns them with the link URLs rewritten for the container. */
  open(variables: readonly string[]): Promise<readonly string[]> {
    return Promise.all(
      variables.map(async (variable) => {
        const [, name, port] = LINK.exec(variable) ?? [];
        if (port === undefined) return variable;
        return `${name}=http://${this.#gateway}:${await this.#listen(Number(port))}`;
      }),
    );
  }

  /** Sets the container's addresses, which are known only after it starts. Connections wait until this is called. */
  admit(addresses: readonly string[]): void {
    this.#addresses.resolve(addresses);
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const guest of this.#guests) guest.destroy();
  }

  async #listen(port: number): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (guest) => {
      void this.#relay(guest, port); // `#relay` handles its own errors.
    });
    this.#servers.push(server);
    try {
      await once(server.listen(0, this.#gateway), "listening");
    } catch {
      // podman creates its bridge only when the first container starts.
      await once(server.listen(0, "0.0.0.0"), "listening");
    }
    server.on("error", () => undefined); // For example, too many open files. The client sees the failure.
    return (server.address() as AddressInfo).port;
  }

  async #relay(guest: Socket, port: number): Promise<void> {
    this.#guests.add(guest);
    guest.on("error", () => undefined).once("close", () => this.#guests.delete(guest));
    if (!(await this.#addresses.promise).includes(guest.remoteAddress ?? "")) {
      guest.destroy();
      return;
    }
    const link = connect({ host: "127.0.0.1", port, allowHalfOpen: true, noDelay: true });
    pipeline(guest, link, guest, () => undefined); // An error on either side closes both.
  }
}
