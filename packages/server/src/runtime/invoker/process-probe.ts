/**
 * Finds out, before a planned handover, which handler processes the successor can reach. Only the process that runs a step can
 * deliver its result, and a load balancer or a `localhost` address can lead each server to different processes.
 */

import type { Clock } from "../../base/index.ts";
import type { DialListener } from "./native-dial.ts";
import { ReplicaSearch } from "./replica-discovery.ts";
import type { DeploymentLink } from "./transport.ts";

export const PROCESS_PROBE_MS = 3_000;
/** A search misses a process in about 2% of cases. */
const SEARCHES_MAX = 3;
/** The time after a probe for which a new leader keeps looking for the processes. A leader gives a silent process as long. */
const EXPECTED_MS = 30_000;

/** The IDs of processes, by the ID of their deployment. */
export type HandlerProcesses = Readonly<Record<string, readonly string[]>>;

/** `until` is a `Clock.elapsed` time. */
export type ExpectedProcesses = { readonly ids: readonly string[]; readonly until: number };

type Dial = (listener: DialListener) => () => void;

export type ProcessProbeDeps = {
  readonly clock: Clock;
  readonly transports: ReadonlyMap<string, { readonly transport: DeploymentLink }>;
  /** Its connections must name no term, which would disconnect the leader. Undefined if this server may not contact the deployment. */
  readonly dialerFor: (deployment: string) => Dial | undefined;
};

export class ProcessProbe {
  readonly #deps: ProcessProbeDeps;
  readonly #expected = new Map<string, ExpectedProcesses>();

  constructor(deps: ProcessProbeDeps) {
    this.#deps = deps;
  }

  /** Runs on the leader, and sets `DeploymentLink.successorReaches`. `ask` calls the successor's `run`. */
  async confirm(ask: (processes: HandlerProcesses) => Promise<HandlerProcesses>): Promise<void> {
    const { transports } = this.#deps;
    const used = [...transports]
      .map(([id, { transport }]) => [id, transport.processesInUse ?? []] as const)
      .filter(([, ids]) => ids.length > 0);
    const reached = used.length === 0 ? {} : await ask(Object.fromEntries(used));
    for (const [id, { transport }] of transports) transport.successorReaches = new Set(reached[id]);
  }

  /** Runs on the successor. Returns those of the processes that have accepted a connection. */
  async run(processes: HandlerProcesses): Promise<HandlerProcesses> {
    const { clock, dialerFor } = this.#deps;
    const searches = Object.entries(processes).map(async ([deployment, requested]) => {
      const dial = dialerFor(deployment);
      const ids = dial === undefined ? [] : await findProcesses(clock, dial, requested);
      this.#expected.set(deployment, { ids, until: clock.elapsed() + EXPECTED_MS });
      return [deployment, ids] as const;
    });
    return Object.fromEntries(await Promise.all(searches));
  }

  /** Returns the processes that this server has confirmed to the previous leader. */
  expected(deployment: string): ExpectedProcesses | undefined {
    return this.#expected.get(deployment);
  }
}

async function findProcesses(clock: Clock, dial: Dial, ids: readonly string[]): Promise<readonly string[]> {
  const seen = new Set<string>();
  const { promise, resolve } = Promise.withResolvers<void>();
  let searches = 1;
  const search = new ReplicaSearch({
    clock,
    dial: (found, failed) =>
      dial({
        opened: (socket, { instance }) => {
          socket.destroy();
          const result = instance === undefined ? "unnamed" : seen.has(instance) ? "known" : "new";
          if (instance !== undefined) seen.add(instance);
          if (ids.every((id) => seen.has(id))) resolve();
          else found(result);
        },
        failed,
      }),
    connected: () => seen.size,
    instancesMax: Number.POSITIVE_INFINITY,
    ended: () => (searches++ < SEARCHES_MAX ? search.begin(true) : resolve()),
  });
  const stopTimer = clock.after(PROCESS_PROBE_MS, resolve);
  search.begin(true);
  await promise;
  stopTimer();
  search.close();
  return ids.filter((id) => seen.has(id));
}
