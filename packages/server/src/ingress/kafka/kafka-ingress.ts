/** Manages Kafka clusters and subscriptions, and runs one reader per subscription while the engine is the leader. */

import { isDeepStrictEqual } from "node:util";

import type { DocumentChange } from "@holdfast/engine";
import {
  HoldfastError,
  type DeletedSubscription,
  type KafkaClusterInfo,
  type KafkaProperties,
  type KafkaRecordFailure,
  type SubscriptionDetail,
  type SubscriptionInfo,
  type SubscriptionRequest,
  type SubscriptionUpdate,
} from "@holdfast/protocol";

import { type MetricSample, type ServerProblem, serialQueue } from "../../base/index.ts";
import { type EngineAccess, rejectedRecordError } from "../../runtime/index.ts";
import type { KafkaClusters } from "./configured-clusters.ts";
import { handOverOffsets, previousConsumerGroup, takeOverOffsets } from "./offset-handover.ts";
import {
  checkKafkaCluster,
  checkKafkaOptions,
  consumerConfig,
  REDACTED,
  kafkaConfigError,
} from "./properties.ts";
import { kafkaSinkHandler, type KafkaRecordLimits } from "./record-to-call.ts";
import * as reports from "./status-reports.ts";
import {
  KAFKA_CLUSTER_STORE,
  kafkaProgressDocs,
  subscriptionRemovalChanges,
  kafkaSinkUri,
  kafkaSourceUri,
  START_OFFSETS_KEY,
  storedOffsets,
  SUBSCRIPTION_DOCUMENTS,
  type SubscriptionStartPoint,
  type StoredKafkaCluster,
  type StoredSubscription,
} from "./stored-documents.ts";
import { fetchTopicId, GroupAheadError, SubscriptionReader } from "./subscription-reader.ts";
import { describeKafkaError, requireKafkaClient } from "./topic-client.ts";

export type KafkaSettings = {
  readonly clusters: KafkaClusters;
  readonly limits: KafkaRecordLimits;
  /** Receives a line for each failed record. */
  readonly onWarning: (message: string) => void;
};

/** Returns the documents that record a change in the audit log. They are stored atomically with the change. */
export type AuditDocBuilder = (change: {
  readonly action: string;
  readonly target: string;
  readonly detail: string;
}) => readonly DocumentChange[];

/** The maximum number of clusters, and of subscriptions. It bounds the work of a list request and of a health check. */
const COUNT_MAX = 200;
const START_OPTIONS = ["group.id", "auto.offset.reset"];

export class KafkaIngress {
  readonly #engine: EngineAccess;
  readonly #settings: KafkaSettings;
  readonly #running = new Map<string, reports.RunningSubscription>();
  readonly #openedAt: number;
  /** The subscriptions that cannot run, because one of their documents is unreadable. */
  #unreadable: ServerProblem[] = [];
  /** Changes run one after another, so that each is validated against the result of the previous one. */
  readonly #enqueue = serialQueue();
  #isClosed = false;

  /** Starts the stored subscriptions. The Kafka client is loaded only if there are any. */
  constructor(engine: EngineAccess, settings: KafkaSettings) {
    this.#engine = engine;
    this.#settings = settings;
    this.#openedAt = engine.now();
    this.#startReaders();
  }

  clusters(): KafkaClusterInfo[] {
    return this.#clusterNames().map((name) => this.cluster(name));
  }

  cluster(name: string): KafkaClusterInfo {
    const cluster = this.#findCluster(name);
    if (cluster === undefined) throw new HoldfastError("kafka-cluster-not-found", { name });
    return reports.kafkaClusterInfo(name, cluster);
  }

  createCluster(
    name: string,
    properties: KafkaProperties,
    audit: AuditDocBuilder,
  ): Promise<KafkaClusterInfo> {
    return this.#change(async () => {
      checkKafkaCluster(name, properties);
      if (this.#findCluster(name) !== undefined) throw conflict(`the cluster "${name}" already exists`);
      requireCapacity("clusters", this.#clusterNames().length);
      const cluster = { properties, createdAt: this.#engine.now() };
      const entry = audit({ action: "create Kafka cluster", target: name, detail: namesOf(properties) });
      await this.#store([KAFKA_CLUSTER_STORE.change(name, cluster), ...entry]);
      return reports.kafkaClusterInfo(name, cluster);
    });
  }

  /** Replaces the properties. A hidden value keeps the stored one, so that a client can send back what it has read. */
  updateCluster(name: string, input: KafkaProperties, audit: AuditDocBuilder): Promise<KafkaClusterInfo> {
    return this.#change(async () => {
      const before = this.#changeableCluster(name);
      const properties = Object.fromEntries(
        Object.entries(input).map(([key, value]) => [
          key,
          value === REDACTED ? (before.properties[key] ?? value) : value,
        ]),
      );
      checkKafkaCluster(name, properties);
      // The new group could be that of another subscription to the same topic.
      const dependent = [...this.#running.values()].find(
        ({ subscription }) => subscription.cluster === name && subscription.options["group.id"] === undefined,
      );
      if (dependent !== undefined && properties["group.id"] !== before.properties["group.id"])
        throw conflict(
          `subscription ${dependent.id} uses the cluster's group.id, so delete the subscription before you change group.id`,
        );
      const cluster = { ...before, properties };
      const entry = audit({ action: "update Kafka cluster", target: name, detail: namesOf(properties) });
      await this.#store([KAFKA_CLUSTER_STORE.change(name, cluster), ...entry]);
      return reports.kafkaClusterInfo(name, cluster);
    });
  }

  /** With `force`, the cluster's subscriptions keep their positions, and resume if the cluster is created again. */
  deleteCluster(name: string, force: boolean, audit: AuditDocBuilder): Promise<void> {
    return this.#change(async () => {
      this.#changeableCluster(name);
      const user = [...this.#running.values()].find(({ subscription }) => subscription.cluster === name);
      if (user !== undefined && !force)
        throw conflict(`subscription ${user.id} uses the cluster "${name}", so delete it first or use force`);
      const entry = audit({
        action: "delete Kafka cluster",
        target: name,
        detail: force ? "by force" : "unused",
      });
      await this.#store([KAFKA_CLUSTER_STORE.change(name, undefined), ...entry]);
    });
  }

  subscriptions(): SubscriptionInfo[] {
    return [...this.#running.values()]
      .toSorted((a, b) => a.subscription.createdAt - b.subscription.createdAt)
      .map((running) => reports.subscriptionInfo(this.#engine.tables, running));
  }

  subscription(id: string): SubscriptionDetail {
    return reports.subscriptionDetail(this.#engine.tables, this.#find(id));
  }

  createSubscription(
    { source, sink, options = {} }: SubscriptionRequest,
    audit: AuditDocBuilder,
  ): Promise<SubscriptionDetail> {
    return this.#change(async () => {
      const address = this.#resolve(source, sink);
      checkKafkaOptions(options);
      const properties = { ...this.#findCluster(address.cluster)?.properties, ...options };
      const { groupId, startsAtEnd } = consumerConfig(properties);
      const subscription = { ...address, options: { ...options }, groupId, createdAt: this.#engine.now() };
      const same = [...this.#running.values()].find(
        (each) => kafkaSourceUri(each.subscription) === source && kafkaSinkUri(each.subscription) === sink,
      );
      if (same !== undefined) {
        if (isDeepStrictEqual(same.subscription.options, subscription.options))
          return this.subscription(same.id);
        throw conflict(`subscription ${same.id} has the same source and sink, but different options`);
      }
      const aliases = this.#possibleAliases(subscription);
      const topicId = aliases.length === 0 ? undefined : await fetchTopicId(address.topic, properties);
      const siblings = this.#siblings(subscription, topicId);
      this.#requireUnusedSink(subscription, siblings);
      requireUnusedGroup(groupId, siblings);
      requireCapacity("subscriptions", this.#running.size);
      await requireKafkaClient();
      // Restate's tools expect the format of a deployment ID with another prefix.
      const id = this.#engine.deploymentId().replace(/^dp_/, "sub_");
      const entry = audit({ action: "create subscription", target: id, detail: `${source} to ${sink}` });
      const previous = previousConsumerGroup(this.#engine.tables, subscription);
      const start = takeOverOffsets(this.#engine.tables, id, subscription, startsAtEnd);
      await this.#store([SUBSCRIPTION_DOCUMENTS.change(id, subscription), ...start, ...entry]);
      this.#startReaders();
      await this.#running.get(id)?.reader.whenPositioned();
      const created = this.subscription(id);
      if (previous === undefined || previous === groupId) return created;
      const warning =
        `Subscription ${id} can skip or repeat records, because the deleted subscription with the same source and sink used a different group. ` +
        `If you changed the group on purpose, no action is needed. Otherwise, delete ${id} and create it again with group.id=${previous}, which repeats all records that were delivered since that deletion`;
      this.#settings.onWarning(warning);
      return { ...created, warnings: [...created.warnings, warning] };
    });
  }

  /**
   * The positions belong to the subscription's ID, which does not change. The new reader starts only after the last proposal
   * of the previous reader was applied, so each record reaches exactly one of the two handlers.
   */
  updateSubscription(
    id: string,
    update: SubscriptionUpdate,
    audit: AuditDocBuilder,
  ): Promise<SubscriptionDetail> {
    return this.#change(async () => {
      const { subscription: before, reader } = this.#find(id);
      if (update.sink === undefined && update.options === undefined)
        throw kafkaConfigError('an update requires "sink" or "options"');
      const options = { ...before.options, ...update.options };
      checkKafkaOptions(options);
      const fixed = START_OPTIONS.find((name) => options[name] !== before.options[name]);
      if (fixed !== undefined)
        throw kafkaConfigError(`"${fixed}" determines where a subscription starts, so it cannot be updated`);
      const after = {
        ...before,
        ...(update.sink === undefined ? {} : this.#resolveSink(update.sink)),
        options,
      };
      const sink = kafkaSinkUri(after);
      const siblings = this.#siblings(after, reader.topicId).filter((each) => each.id !== id);
      if (sink !== kafkaSinkUri(before)) this.#requireUnusedSink(after, siblings);
      const changes = [
        ...(sink === kafkaSinkUri(before) ? [] : [`sink from ${kafkaSinkUri(before)} to ${sink}`]),
        ...(isDeepStrictEqual(options, before.options) ? [] : [namesOf(update.options ?? {})]),
      ];
      if (changes.length > 0) {
        const entry = audit({ action: "update subscription", target: id, detail: changes.join("; ") });
        await this.#store([SUBSCRIPTION_DOCUMENTS.change(id, after), ...entry]);
        this.#startReaders();
      }
      return this.subscription(id);
    });
  }

  deleteSubscription(id: string, audit: AuditDocBuilder): Promise<DeletedSubscription> {
    return this.#change(async () => {
      const { subscription, reader } = this.#find(id);
      await reader.close();
      // Proposals are applied in order, so the offsets are final and durable after this one.
      await this.#store([]);
      const { groupId } = reader;
      const { start, warnings } = await this.#finish(id, reader);
      const handover =
        start === undefined
          ? []
          : handOverOffsets(this.#engine.tables, subscription, {
              groupId,
              start,
              deletedAt: this.#engine.now(),
            });
      const detail = `${kafkaSourceUri(subscription)} to ${kafkaSinkUri(subscription)}`;
      const entry = audit({ action: "delete subscription", target: id, detail });
      await this.#store([...subscriptionRemovalChanges(this.#engine.tables, id), ...handover, ...entry]);
      this.#running.delete(id);
      for (const warning of warnings) this.#settings.onWarning(warning);
      return { id, groupId, warnings };
    });
  }

  problems(): ServerProblem[] {
    const [{ tables }, now] = [this.#engine, this.#engine.now()];
    const problems = [...this.#unreadable];
    for (const running of this.#running.values())
      orUnreadable(problems, () => problems.push(...reports.subscriptionProblems(tables, running, now)));
    return problems;
  }

  measure(): MetricSample[] {
    const samples: MetricSample[] = [];
    for (const running of this.#running.values())
      orUnreadable([], () => samples.push(...reports.subscriptionMetrics(this.#engine.tables, running)));
    return samples;
  }

  /** With `isFinal`, the subscriptions commit their offsets. The engine must then still be open. */
  async close(isFinal: boolean): Promise<void> {
    this.#isClosed = true;
    const close = ({ id, reader }: reports.RunningSubscription): Promise<void> =>
      (isFinal ? reader.shutDown() : reader.close()).catch((error: unknown) =>
        this.#settings.onWarning(
          `Subscription ${id} could not commit its final offsets during the shutdown: ${describeKafkaError(error)}`,
        ),
      );
    await Promise.all([...this.#running.values()].map(close));
  }

  /** Tries to commit the final offsets of a closed reader. Returns the start for its successor, and the warnings. */
  async #finish(
    id: string,
    reader: SubscriptionReader,
  ): Promise<{ start: SubscriptionStartPoint | undefined; warnings: string[] }> {
    let start = kafkaProgressDocs(id).start.tryGet(this.#engine.tables, START_OFFSETS_KEY);
    const uncommitted = start?.final?.isCommitted === false ? start.final : undefined;
    const stored = storedOffsets(this.#engine.tables, id) ?? uncommitted;
    const warnings: string[] = [];
    const exact = `Only a subscription in this installation with group.id=${reader.groupId} continues exactly at this position`;
    if (stored !== undefined) {
      let isCommitted = false;
      try {
        await reader.commitFinal(stored);
        isCommitted = true;
      } catch (error) {
        const advice =
          error instanceof GroupAheadError
            ? `The group ${reader.groupId} is unchanged. To continue at its offsets in this installation, copy them to a new group`
            : `${exact}. Before a move, and only if no other installation has used the group since, make the broker reachable, stop any other consumer in the group, create the subscription again here with that group, and delete it again`;
        warnings.push(
          `Subscription ${id} could not commit its final offsets (${stored.offsets.join(", ")}): ${describeKafkaError(error)}. ${advice}`,
        );
      }
      start = { final: { ...stored, isCommitted } };
    } else if (start?.final === undefined) {
      // Neither this subscription nor a predecessor has a position.
      warnings.push(
        `Subscription ${id} has no final offsets to commit, because it never reached its topic. ${exact}. ` +
          "This matters only for a move to another installation: subscribe there with that group and auto.offset.reset=earliest, which reads the whole topic if the group has no offsets",
      );
    }
    return { start, warnings };
  }

  #find(id: string): reports.RunningSubscription {
    const running = this.#running.get(id);
    if (running === undefined) throw new HoldfastError("subscription-not-found", { id: id.slice(0, 100) });
    return running;
  }

  #clusterNames(): string[] {
    return [
      ...new Set([...this.#settings.clusters.keys(), ...KAFKA_CLUSTER_STORE.names(this.#engine.tables)]),
    ].toSorted();
  }

  /** A configured cluster takes precedence over a stored cluster with the same name. */
  #findCluster(name: string): StoredKafkaCluster | undefined {
    const properties = this.#settings.clusters.get(name);
    return properties === undefined
      ? KAFKA_CLUSTER_STORE.get(this.#engine.tables, name)
      : { properties, createdAt: this.#openedAt };
  }

  #changeableCluster(name: string): StoredKafkaCluster {
    if (this.#settings.clusters.has(name))
      throw conflict(`the cluster "${name}" is defined by kafka.clusters, so change it in the configuration`);
    const cluster = this.#findCluster(name);
    if (cluster === undefined) throw new HoldfastError("kafka-cluster-not-found", { name });
    return cluster;
  }

  #resolve(source: string, sink: string): Record<"cluster" | "topic" | "service" | "handler", string> {
    const [, cluster, topic] = /^kafka:\/\/([\w.-]{1,253})\/([\w.-]{1,249})$/.exec(source) ?? [];
    if (cluster === undefined || topic === undefined)
      throw kafkaConfigError('"source" must be kafka://CLUSTER/TOPIC');
    if (this.#findCluster(cluster) === undefined)
      throw kafkaConfigError(
        `there is no cluster "${cluster}" (known clusters: ${this.#clusterNames().join(", ") || "none"})`,
      );
    return { cluster, topic, ...this.#resolveSink(sink) };
  }

  #resolveSink(sink: string): Record<"service" | "handler", string> {
    const [, service, handler] = /^service:\/\/([^/]+)\/([^/]+)$/.exec(sink) ?? [];
    if (service === undefined || handler === undefined)
      throw kafkaConfigError('"sink" must be service://SERVICE/HANDLER');
    try {
      kafkaSinkHandler(this.#engine.tables, service, handler);
    } catch (error) {
      throw error instanceof HoldfastError ? kafkaConfigError(error.message) : error;
    }
    return { service, handler };
  }

  /** Returns the subscriptions to a topic of the same name in a cluster of another name, which can be the same cluster. */
  #possibleAliases({ cluster, topic }: StoredSubscription): reports.RunningSubscription[] {
    return [...this.#running.values()].filter(
      ({ subscription }) => subscription.topic === topic && subscription.cluster !== cluster,
    );
  }

  /** Returns the subscriptions that have the same source, or that read the topic with this ID under another cluster name. */
  #siblings(subscription: StoredSubscription, topicId: string | undefined): reports.RunningSubscription[] {
    return [...this.#running.values()].filter(
      (each) =>
        kafkaSourceUri(each.subscription) === kafkaSourceUri(subscription) ||
        (topicId !== undefined && each.reader.topicId === topicId),
    );
  }

  /** Repeats the checks of the creation when a reader learns its topic's ID, which can be unavailable at that time. */
  #checkTopic(id: string, topicId: string): void {
    const { subscription, reader } = this.#find(id);
    const aliases = this.#possibleAliases(subscription).filter((each) => each.reader.topicId === topicId);
    this.#requireUnusedSink(subscription, aliases);
    requireUnusedGroup(reader.groupId, aliases);
  }

  /** A handler also runs under its former names, so a second subscription under any of them would deliver each record twice. */
  #requireUnusedSink(requested: StoredSubscription, siblings: readonly reports.RunningSubscription[]): void {
    const isNameOf = (name: StoredSubscription, { service, handler }: StoredSubscription): boolean => {
      const { renamedFrom = [] } = this.#engine.tables.service(service)?.handlers.get(handler) ?? {};
      return [`${service}/${handler}`, ...renamedFrom].includes(`${name.service}/${name.handler}`);
    };
    for (const { id, subscription: other } of siblings) {
      if (isNameOf(other, requested) || isNameOf(requested, other))
        throw conflict(
          `subscription ${id} already sends ${kafkaSourceUri(other)} to this handler as ${kafkaSinkUri(other)}, so update that subscription instead`,
        );
    }
  }

  async #store(documents: readonly DocumentChange[]): Promise<void> {
    const outcome = await this.#engine.propose({ kind: "keep-documents" }, documents);
    if (!outcome.ok) throw rejectedRecordError(outcome);
  }

  #change<T>(change: () => Promise<T>): Promise<T> {
    if (this.#engine.isPassive) return Promise.reject(new HoldfastError("passive"));
    return this.#enqueue(() => change().finally(() => this.#startReaders()));
  }

  /** Starts a reader for each subscription that has none, and replaces a reader after an update or a failed deletion. */
  #startReaders(): void {
    if (this.#isClosed) return;
    const engine = this.#engine;
    const { limits, onWarning } = this.#settings;
    this.#unreadable = [];
    for (const id of SUBSCRIPTION_DOCUMENTS.names(engine.tables))
      orUnreadable(this.#unreadable, () => {
        const subscription = SUBSCRIPTION_DOCUMENTS.get(engine.tables, id);
        if (subscription === undefined) return;
        const cluster = this.#findCluster(subscription.cluster);
        const properties = cluster && { ...cluster.properties, ...subscription.options };
        const { reader: previous, subscription: before } = this.#running.get(id) ?? {};
        const isCurrent = isDeepStrictEqual([before, previous?.properties], [subscription, properties]);
        if (isCurrent && previous?.isClosed === false) return;
        const onFailure = (failure: KafkaRecordFailure): void =>
          onWarning(`Subscription ${id} could not deliver a record. ${reports.formatKafkaFailure(failure)}`);
        const checkTopic = (topicId: string): void => this.#checkTopic(id, topicId);
        const parts = { engine, limits, subscription: { ...subscription, id }, onFailure, checkTopic };
        this.#running.set(id, {
          id,
          subscription,
          reader: new SubscriptionReader(parts, properties, previous),
        });
      });
  }
}

function conflict(reason: string): HoldfastError {
  return new HoldfastError("subscription-conflict", { reason });
}

/**
 * Subscriptions with one group would overwrite each other's commits, so one could start after records that only the other has
 * read. A default group is new, so it cannot conflict.
 */
function requireUnusedGroup(
  groupId: string | undefined,
  siblings: readonly reports.RunningSubscription[],
): void {
  const other = siblings.find(({ reader }) => reader.groupId === groupId);
  if (other !== undefined)
    throw conflict(`subscription ${other.id} reads the topic with the same group.id, so set a different one`);
}

function requireCapacity(what: string, count: number): void {
  if (count >= COUNT_MAX) throw conflict(`the limit of ${COUNT_MAX} ${what} has been reached`);
}

/** Lists only names, because values can be credentials. */
function namesOf(properties: KafkaProperties): string {
  return `properties ${Object.keys(properties).join(", ")}`;
}

/** Runs `read`, and adds a problem if a document is unreadable, so that one subscription does not affect the others. */
function orUnreadable(problems: ServerProblem[], read: () => unknown): void {
  try {
    read();
  } catch (error) {
    if (!(error instanceof HoldfastError) || error.code !== "document-unreadable") throw error;
    problems.push({ code: "subscription-failing", message: error.message });
  }
}
