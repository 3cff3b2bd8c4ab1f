import { hash } from "node:crypto";

import type { AppInstance } from "../../model/interfaces/region.ts";
import type { K8sApiClient } from "../../runtimes/kubernetes/cluster-api.ts";
import type { K8sWorkload } from "../../runtimes/kubernetes/desired-objects.ts";
import {
  decodeRoutesConfigMap,
  routesConfigMapInformer,
  routesConfigMapName,
  type EdgeRoutesDocument,
} from "../../runtimes/kubernetes/edge/routes-document.ts";
import type { K8sInformer } from "../../runtimes/kubernetes/informer.ts";
import { K8sNamespaceCache } from "../../runtimes/kubernetes/namespace-cache.ts";
import {
  podAddress,
  podHealth,
  PodHealthTracker,
  podToAppInstance,
  type PodHealth,
  type PodInstance,
} from "../../runtimes/kubernetes/pod-instances.ts";
import { appContainerStatus, K8S_LABELS, type K8sObject } from "../../runtimes/kubernetes/resource-kinds.ts";
import type { UpstreamSource } from "../routing-snapshot.ts";

export interface RoutingWatcherOptions {
  readonly api: K8sApiClient;
  readonly namespace: string;
  readonly region: string;
  /** Called after the instances have been updated for new routes. */
  readonly onRoutes: (routes: EdgeRoutesDocument, previous: EdgeRoutesDocument | undefined) => void;
}

/**
 * An edge replica's view of its region: the routes, the web pods and their health. It keeps the last known state while the
 * API server is unreachable, and while the ConfigMap is missing or invalid.
 */
export class RoutingWatcher implements UpstreamSource {
  readonly name: string;
  routes: EdgeRoutesDocument | undefined = undefined;
  readonly #options: RoutingWatcherOptions;
  readonly #configMaps: K8sInformer;
  readonly #pods: K8sNamespaceCache;
  readonly #instances: PodHealthTracker;
  #programs: readonly K8sWorkload[] = [];
  #configMap: K8sObject | undefined = undefined;
  #isValid = true;
  #listener: () => void = () => undefined;
  #isUpdateScheduled = false;

  constructor(options: RoutingWatcherOptions) {
    const { api, namespace: name, region } = options;
    const onChange = (): void => this.#scheduleUpdate();
    this.name = region;
    this.#options = options;
    // Program names are unique across regions and Slipway servers, so the selector does not need the owner.
    const selector = `${K8S_LABELS.role}=web`;
    this.#pods = new K8sNamespaceCache({ api, name, selector, kinds: ["Pod"], pods: [], onChange });
    this.#configMaps = routesConfigMapInformer(this.#pods, region, () => this.#readRoutes());
    this.#instances = new PodHealthTracker(this.#pods, {}, onChange);
  }

  /** Watches the cluster until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#configMaps.run(signal), this.#pods.run(signal)]);
  }

  /** True if the watches are connected. */
  get isCurrent(): boolean {
    return this.#configMaps.isCurrent && this.#pods.isCurrent;
  }

  /** True if the view is current, has routes, and has checked every running pod at least once. */
  get isComplete(): boolean {
    const isChecked = (instance: PodInstance): boolean =>
      instance.respondedAt > 0 ||
      instance.misses > 0 ||
      podAddress(instance) === undefined ||
      appContainerStatus(instance.pod)?.state?.running === undefined;
    return (
      this.isCurrent &&
      this.routes !== undefined &&
      !this.#isUpdateScheduled &&
      this.#instances.all().every(isChecked)
    );
  }

  /** The reason the view is not being updated, as a sentence without its final period. */
  get problem(): string | undefined {
    const failure = this.#configMaps.failure ?? this.#pods.failure;
    if (failure !== undefined) return `Cannot watch the pods and the routes: ${failure}`;
    if (!this.#configMaps.isCurrent) return undefined;
    const subject = `The ConfigMap ${routesConfigMapName(this.name)}`;
    if (this.#configMap === undefined)
      return `${subject} does not exist. Slipway creates it if the region has the "edge" option`;
    return this.#isValid
      ? undefined
      : `${subject} is invalid, or requires a newer version of the edge replicas`;
  }

  check(): void {
    this.#instances.check();
  }

  health(): Readonly<Record<string, PodHealth>> {
    return Object.fromEntries(
      this.#instances.all().map((each) => [each.pod.metadata.uid ?? "", podHealth(each)]),
    );
  }

  list(): readonly AppInstance[] {
    return this.#programs.flatMap((program): readonly AppInstance[] => {
      // The index is part of the affinity cookie, so it must be the same on every replica.
      const views = this.#instances.of(program).map((instance) => ({
        ...podToAppInstance(instance),
        index: hash("sha256", instance.pod.metadata.uid ?? "", "buffer").readUInt32BE(),
      }));
      if (views.length > 0) return views;
      // A deployment without any instance would count as stopped.
      const unknown = { address: undefined, startedAt: undefined, lastExit: undefined };
      return [{ deployment: program.spec.deployment, index: 0, status: "starting", restarts: 0, ...unknown }];
    });
  }

  onChange(listener: () => void): () => void {
    this.#listener = listener;
    return () => (this.#listener = () => undefined);
  }

  #readRoutes(): void {
    const configMap = this.#configMaps.objects.get(routesConfigMapName(this.name));
    if (configMap === this.#configMap) return;
    this.#configMap = configMap;
    const [previous, routes] = [this.routes, configMap && decodeRoutesConfigMap(configMap)];
    this.#isValid = routes !== undefined;
    if (routes === undefined) return;
    this.routes = routes;
    this.#programs = routes.programs.map(({ name, ...spec }) => ({
      name,
      role: "web",
      spec: { ...spec, artifact: "", start: "" },
    }));
    this.#update();
    this.#options.onRoutes(routes, previous);
  }

  /** Combines the changes of one event loop iteration. */
  #scheduleUpdate(): void {
    if (this.#isUpdateScheduled) return;
    this.#isUpdateScheduled = true;
    setImmediate(() => {
      this.#isUpdateScheduled = false;
      this.#update();
    });
  }

  #update(): void {
    this.#instances.follow(this.#programs);
    this.#listener();
  }
}
