import { extname } from "node:path";

import { reasonOf } from "@holdfast/protocol";
import { TerminalError } from "@holdfast/sdk";

import type {
  Address,
  DesiredInstances,
  Instance,
  InstanceSpec,
  Region,
  VersionSpec,
} from "../../model/interfaces/region.ts";
import { ownCommand } from "../../model/plan.ts";
import { KeptProcess } from "../process/kept-process.ts";
import { diskFull, isDiskFull } from "../store/free-space.ts";
import { lastWords } from "./last-words.ts";
import { whenAborted } from "./restart-turns.ts";
import { runOnce } from "./run-once.ts";
import { SupervisedInstance, type SupervisionOptions, versionOf } from "./supervised-instance.ts";

/** Number of ends in a row after which a deployment counts as broken. Restarts continue, because the cause may be elsewhere. */
const FAILURES_MAX = 3;

export interface ProcessRegionOptions extends Omit<SupervisionOptions, "region" | "onChange"> {
  /** Log of a deployment's first instance. */
  readonly logPath: (deployment: string) => string;
}

/** A region on this machine. Each instance is a process with its own port. */
export class ProcessRegion implements Region {
  readonly name: string;
  readonly #options: ProcessRegionOptions;
  /** By deployment and name. */
  readonly #running = new Map<string, SupervisedInstance>();
  /** Ends that are under way, with their deployments. */
  readonly #leaving = new Map<Promise<void>, string>();
  /** Deployments whose release command is running. */
  readonly #releasing = new Set<string>();
  readonly #watchers = new Set<() => void>();
  /** Resolves when it is known which instances of an earlier Slipway go on. */
  readonly #sorted = Promise.withResolvers<void>();
  #generation = -1;
  #isClosed = false;

  constructor(name: string, options: ProcessRegionOptions) {
    this.name = name;
    this.#options = options;
    this.#sorted.promise.catch(() => undefined); // Callers that wait for it get the error.
  }

  apply({ generation, instances }: DesiredInstances): void {
    if (generation <= this.#generation || this.#isClosed) return;
    const isFirst = this.#generation === -1;
    this.#generation = generation;
    const wanted = new Map(instances.flatMap((spec) => this.#instancesOf(spec)));
    for (const [key, instance] of this.#running) {
      const spec = wanted.get(key)?.spec;
      if (spec !== undefined && versionOf(spec) === versionOf(instance.spec)) continue;
      this.#running.delete(key);
      this.#leave(instance.spec.deployment, instance.name, instance.stop());
    }
    if (isFirst) void this.#sortOut(new Set(wanted.keys())); // It handles its errors.
    for (const [key, { spec, index }] of wanted) {
      if (!this.#running.has(key)) this.#running.set(key, this.#start(spec, index));
    }
    this.#changed();
  }

  async whenHealthy(deployment: string, signal: AbortSignal): Promise<Address> {
    const { clock, healthTimeoutMs } = this.#options;
    const deadline = clock.now() + healthTimeoutMs;
    for (;;) {
      signal.throwIfAborted();
      if (this.#isClosed) throw new Error(`${this.name} has been closed.`);
      const instances = [...this.#running.values()].filter(({ spec }) => spec.deployment === deployment);
      const addresses = instances.flatMap(({ view }) =>
        view.status === "healthy" ? (view.address ?? []) : [],
      );
      const [address] = addresses;
      if (address !== undefined && addresses.length === instances.length) return address;
      // After a restart, a caller may ask before the region has its desired state.
      if (instances.length === 0 && this.#generation >= 0)
        throw this.#unhealthy(deployment, "it is no longer wanted");
      for (const { failures, isHopeless, reason } of instances) {
        if (isHopeless) throw this.#unhealthy(deployment, reason);
        if (failures >= FAILURES_MAX)
          throw this.#unhealthy(deployment, `it was started ${failures} times, and ${reason}`);
      }
      const left = deadline - clock.now();
      if (left <= 0) {
        const late = instances.find(({ view }) => view.status !== "healthy");
        throw this.#unhealthy(
          deployment,
          `within ${healthTimeoutMs / 1_000} s: ${late?.reason ?? "it was never started"}`,
        );
      }
      await this.#nextChange(left, signal);
    }
  }

  async whenStopped(deployment: string): Promise<void> {
    await this.#sorted.promise;
    const ends = [...this.#leaving].filter(([, leaving]) => leaving === deployment);
    await Promise.all(ends.map(([end]) => end));
  }

  list(): readonly Instance[] {
    return [...this.#running.values()].map(({ view }) => view);
  }

  onChange(listener: () => void): () => void {
    const watch = (): void => listener(); // An own function each time, so that a listener may be added twice.
    this.#watchers.add(watch);
    return () => this.#watchers.delete(watch);
  }

  async runOnce(spec: InstanceSpec, command: string, signal: AbortSignal): Promise<void> {
    const { deployment } = spec;
    const log = this.#options.logPath(deployment);
    const options = { ...this.#options, region: this.name, name: `${this.name}.once`, log };
    this.#releasing.add(deployment);
    try {
      await Promise.race([this.#options.folders.whenSorted, whenAborted(signal)]);
      const { code, reason } = await runOnce(spec, command, options, signal);
      if (code === 0) return;
      throw new TerminalError(
        `The release command "${ownCommand(command)}" of ${deployment} failed: ${reason}.`,
        {
          code: "release_failed",
          status: 422,
          data: { region: this.name, lastLines: lastWords(log) },
        },
      );
    } finally {
      this.#releasing.delete(deployment);
    }
  }

  async prepare(version: VersionSpec): Promise<void> {
    try {
      await this.#options.folders.prepare(version);
    } catch (error) {
      if (isDiskFull(error)) throw diskFull(`The disk was full when ${version.deployment} was unpacked.`);
      throw this.#unhealthy(
        version.deployment,
        `it could not be unpacked: ${reasonOf(error).replace(/\.$/, "")}`,
      );
    }
  }

  keepsFiles(deployment: string): Promise<boolean> {
    return this.#options.folders.keepsFiles(deployment);
  }

  async close({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    this.#sorted.reject(new Error(`${this.name} has been closed.`));
    const instances = [...this.#running.values()];
    this.#running.clear();
    this.#changed();
    await Promise.all([
      ...instances.map((instance) => (keep ? instance.letGo() : instance.stop())),
      ...this.#leaving.keys(),
    ]);
  }

  #instancesOf(spec: InstanceSpec): readonly (readonly [string, { spec: InstanceSpec; index: number }])[] {
    return Array.from({ length: spec.count ?? 1 }, (_, index) => [
      keyOf(spec.deployment, `${this.name}.${index}`),
      { spec, index },
    ]);
  }

  #start(spec: InstanceSpec, index: number): SupervisedInstance {
    const { folders, logPath } = this.#options;
    // Versions of one environment share files. The one that is leaving has to let go of them first.
    const isSharing = (deployment: string): boolean =>
      deployment === spec.deployment ||
      (spec.files !== undefined && folders.filesOf(deployment) === spec.files);
    const leaving = [...this.#leaving].filter(([, deployment]) => isSharing(deployment)).map(([end]) => end);
    const after = Promise.allSettled([...leaving, spec.files === undefined ? undefined : folders.whenSorted]);
    const log = logOfInstance(logPath(spec.deployment), index);
    const options = { ...this.#options, region: this.name, onChange: () => this.#changed() };
    return new SupervisedInstance(spec, { index, log, after }, options);
  }

  /** Ends what an earlier Slipway has left running and is not wanted any more. Called with the first desired state. */
  async #sortOut(wanted: ReadonlySet<string>): Promise<void> {
    const { folders, graceMs } = this.#options;
    const stop = async (home: string): Promise<void> => {
      const program = await KeptProcess.takeOver(home);
      program?.stop(graceMs);
      await program?.exited;
    };
    try {
      for (const { deployment, instances } of await folders.list()) {
        const unwanted = instances.filter(
          (name) => folders.isOf(this.name, name) && !wanted.has(keyOf(deployment, name)),
        );
        if (this.#releasing.has(deployment)) continue;
        for (const name of unwanted) this.#leave(deployment, name, stop(folders.homeOf(deployment, name)));
        if (instances.length === 0) await folders.clear(deployment);
      }
      await Promise.allSettled(this.#leaving.keys());
    } finally {
      folders.sorted(this.name);
      this.#sorted.resolve();
    }
  }

  /** Gives the folder of an instance free when it has ended. */
  #leave(deployment: string, name: string, ended: Promise<void>): void {
    const { folders } = this.#options;
    const leaving = ended
      .then(() => folders.leave(deployment, name))
      .then(() => folders.clear(deployment))
      .finally(() => this.#leaving.delete(leaving));
    this.#leaving.set(leaving, deployment);
    leaving.catch(() => undefined); // Callers that wait for it get the error.
  }

  /** Resolves after a change of any instance, and at the latest after `ms`. */
  async #nextChange(ms: number, signal: AbortSignal): Promise<void> {
    const given = new AbortController();
    const look = (): void => given.abort();
    this.#watchers.add(look);
    try {
      await this.#options.clock.sleep(ms, AbortSignal.any([given.signal, signal])).catch(() => undefined);
    } finally {
      this.#watchers.delete(look);
    }
  }

  #changed(): void {
    for (const look of this.#watchers) look();
  }

  #unhealthy(deployment: string, reason: string): TerminalError {
    return new TerminalError(`${deployment} did not become healthy in ${this.name}: ${reason}.`, {
      code: "region_unhealthy",
      status: 422,
      data: { region: this.name, lastLines: lastWords(this.#options.logPath(deployment)) },
    });
  }
}

/** Each instance has a log of its own: `fra.log`, `fra-1.log`, … */
function logOfInstance(first: string, index: number): string {
  if (index === 0) return first;
  const ending = extname(first);
  return `${first.slice(0, first.length - ending.length)}-${index}${ending}`;
}

function keyOf(deployment: string, name: string): string {
  return `${deployment} ${name}`;
}
