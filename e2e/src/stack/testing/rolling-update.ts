/** Checks that a Helm command replaces every server, and that only Kubernetes stops them. */

import assert from "node:assert/strict";

import { until } from "@holdfast/testkit";

import { SERVERS, type Stack } from "./stack.ts";

interface ContainerState {
  readonly terminated?: { readonly exitCode: number };
}

interface PodObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly status: {
    readonly containerStatuses?: readonly {
      readonly state: ContainerState;
      readonly lastState: ContainerState;
    }[];
  };
}

/** Records how the servers' containers end. A replaced pod takes its restart count with it, so this needs a watch. */
export class ServerExits {
  /** The first exit of each pod that has had one, by the pod's UID. */
  readonly #exits = new Map<string, string>();

  static async watch(stack: Stack): Promise<ServerExits> {
    const [exits, seen] = [new ServerExits(), new Set<string>()];
    const names = (await stack.pods(SERVERS)).map(({ name }) => name);
    stack.services.cluster.watch("/api/v1/namespaces/shop/pods", (object) => {
      const pod = object as PodObject;
      if (!names.includes(pod.metadata.name)) return;
      seen.add(pod.metadata.name);
      exits.#record(pod);
    });
    await until(() => seen.size === names.length, "the watch of the servers");
    return exits;
  }

  #record({ metadata, status }: PodObject): void {
    const [container] = status.containerStatuses ?? [];
    const exit = container?.lastState.terminated ?? container?.state.terminated;
    if (exit === undefined || this.#exits.has(metadata.uid)) return;
    const cause = metadata.deletionTimestamp === undefined ? "exited by itself" : "was stopped";
    this.#exits.set(metadata.uid, `${metadata.name} ${cause} with code ${exit.exitCode}`);
  }

  /** Oldest first. */
  list(): string[] {
    return [...this.#exits.values()];
  }
}

/** The exits of one rolling update. A StatefulSet starts with its last pod. */
export const ROLLING_UPDATE_EXITS: readonly string[] = [2, 1, 0].map(
  (ordinal) => `holdfast-${ordinal} was stopped with code 0`,
);

/** Asserts that the cluster lists three servers with this version. */
export async function assertVersion(stack: Stack, version: string): Promise<void> {
  // A server's report can arrive after its pod is ready, and can outlive the server.
  const addresses = (await stack.pods(SERVERS)).map(({ address }) => address).toSorted();
  let servers: { address: string; version: string }[] = [];
  const listsThePods = async () => {
    ({ servers } = await stack.holdfast<{ servers: typeof servers }>("cluster"));
    const listed = servers.map(({ address }) => address.replace(/:\d+$/, ""));
    return listed.toSorted().join() === addresses.join();
  };
  await until(listsThePods, () => `${addresses.join(", ")} in ${JSON.stringify(servers)}`, { pauseMs: 500 });
  assert.deepEqual(
    servers.map((server) => server.version),
    [version, version, version],
  );
}
