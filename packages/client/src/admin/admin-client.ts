import {
  type AcknowledgeIncidentRequest,
  type AlertTestReport,
  type AlertTestRequest,
  type AuditEntry,
  type AuditFilter,
  type CompatibilityReport,
  type CompatibilityRequest,
  type CheckTriggersRequest,
  type CheckTriggersResponse,
  type ClusterInfo,
  type CompleteAwakeableResponse,
  type ConfigEntryInfo,
  type DeploymentInfo,
  type Duration,
  type FlowControl,
  type ActivationResult,
  type HealthInfo,
  type MetricsFilter,
  type MetricsResponse,
  type ExpectedFailure,
  type FailureKind,
  type Identity,
  type Incident,
  type IncidentDetail,
  type IncidentReport,
  type LimitInfo,
  type OpenDecision,
  type Page,
  type PromiseInfo,
  type QueryRequest,
  type QueryResponse,
  type QueueOptions,
  AUDIT_REASON_HEADER,
  reasonText,
  type RegisterDeploymentRequest,
  type RegisterDeploymentResponse,
  type ReleaseHistory,
  type RollBack,
  type RollBackRequest,
  type Schedules,
  SEARCH_LENGTH_MAX,
  type SearchResults,
  type SendResponse,
  type ServerCounts,
  type ServiceInfo,
  type SinceName,
  type VersionInfo,
  type TagPathInfo,
  type QueuedDelivery,
  type WebhookQueueChange,
  type WebhookQueueFilter,
  type DeletedEvents,
  type DeleteEventsRequest,
  type EventFilter,
  type EventInfo,
  type EventSort,
  type RedeliveredEvents,
  type RedeliverEventsRequest,
  type DeletedSubscription,
  type KafkaClusterInfo,
  type KafkaProperties,
  type SubscriptionDetail,
  type SubscriptionInfo,
  type SubscriptionRequest,
  type Subscriptions,
  type SubscriptionUpdate,
  type RetiredService,
  type RetirementChange,
} from "@holdfast/protocol";

import { encodeQueueParam } from "../call-paths-and-headers.ts";
import { errorFromResponse, HoldfastClientError } from "../errors.ts";
import { sleep } from "../overload-retry.ts";
import { PromiseHandle } from "../promise-handle.ts";
import { encodeAdminJsonBody, type ClientTransport, toUtf8Header } from "../transport.ts";
import { AdminResource, unwrapListResponse, eachPagedItem, toBodyStream } from "./admin-resource.ts";
import { followChangeStream, type Change, type ChangeOptions } from "./change-stream.ts";
import { InvocationAdmin } from "./invocation-admin.ts";
import { LimitRuleAdmin } from "./limit-rule-admin.ts";
import { StateAdmin } from "./state-admin.ts";
import { ListAdmin, StreamAdmin } from "./stream-admin.ts";

/** The response format that lists the column names once and has one array per row. */
const TABLE_TYPE = "application/vnd.holdfast.table+json";

export interface BackupStream {
  /** The length of `contents`, in bytes. */
  readonly bytes: number;
  /** A tar archive. See docs/operations/backup.md. */
  readonly contents: ReadableStream<Uint8Array>;
}

/**
 * The client for the admin API. It gives programs the same operations as the CLI.
 *
 * @example
 * const { admin } = connect({ adminUrl: "http://localhost:9070" });
 * for await (const { id } of admin.invocations.each({ status: ["paused"] })) await admin.invocations.resume(id);
 */
export class AdminClient {
  readonly deployments: DeploymentAdmin;
  readonly services: ServiceAdmin;
  readonly invocations: InvocationAdmin;
  readonly state: StateAdmin;
  readonly lists: ListAdmin;
  readonly streams: StreamAdmin;
  readonly limitRules: LimitRuleAdmin;
  readonly schedules: Schedules;
  readonly events: EventAdmin;
  readonly tags: TagAdmin;
  readonly expectedFailures: ExpectedFailureAdmin;
  readonly subscriptions: SubscriptionAdmin;
  readonly kafkaClusters: KafkaClusterAdmin;
  readonly webhookQueue: WebhookQueueAdmin;
  readonly #transport: ClientTransport;

  constructor(transport: ClientTransport) {
    this.#transport = transport;
    this.deployments = new DeploymentAdmin(transport);
    this.services = new ServiceAdmin(transport);
    this.invocations = new InvocationAdmin(transport);
    this.state = new StateAdmin(transport);
    this.lists = new ListAdmin(transport);
    this.streams = new StreamAdmin(transport);
    this.limitRules = new LimitRuleAdmin(transport);
    this.schedules = scheduleAdmin(transport);
    this.events = new EventAdmin(transport);
    this.tags = new TagAdmin(transport);
    this.expectedFailures = new ExpectedFailureAdmin(transport);
    this.subscriptions = new SubscriptionAdmin(transport);
    this.kafkaClusters = new KafkaClusterAdmin(transport);
    this.webhookQueue = new WebhookQueueAdmin(transport);
  }

  /**
   * Returns a copy of this client that sends `reason` with every change. The server records it in the audit log with the
   * token's name.
   *
   * @example await admin.because("stuck since the outage").invocations.kill(id);
   */
  because(reason: string): AdminClient {
    const line = reason.replace(/[\s\p{Cc}]+/gu, " ").trim();
    return new AdminClient(this.#transport.with({ [AUDIT_REASON_HEADER]: toUtf8Header(line) }));
  }

  /** Returns one page of the audit log, newest first. */
  audit(
    filter: AuditFilter & { readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<AuditEntry>> {
    return this.#transport.json(["audit"], { query: { ...filter } });
  }

  /**
   * Returns the health of the server: its log, disk, memory and deployments.
   *
   * @param options.counts Also count invocations by status. This is slow if there are very many invocations.
   */
  async health(options: { readonly counts?: boolean } = {}): Promise<HealthInfo> {
    const response = await this.#transport.receive(["health"], { query: { counts: options.counts } });
    // An unhealthy server responds with an error status, but the body is still the normal health report.
    const body: unknown = await response
      .clone()
      .json()
      .catch(() => undefined);
    if (typeof body === "object" && body !== null && "partitions" in body) return body as HealthInfo;
    throw await errorFromResponse(response);
  }

  /** Returns the numbers of in-flight invocations, services, schedules and more. This request is cheap enough to poll. */
  counts(): Promise<ServerCounts> {
    return this.#transport.json(["counts"]);
  }

  /**
   * Finds invocations, keys, tags, services, schedules and deployments by a string. Returns a few results of each kind, best
   * matches first. This request is cheap enough to send on every keystroke.
   *
   * @example const { items } = await admin.search("customer=ada");
   */
  search(text: string): Promise<SearchResults> {
    // A long paste would exceed the server's limit for URLs.
    return this.#transport.json(["search"], { query: { q: text.trim().slice(0, SEARCH_LENGTH_MAX) } });
  }

  /**
   * Checks whether the server is "live" (its process does not need to be restarted) or "ready" (it is accepting work). If
   * the check fails, throws a HoldfastClientError with the code `not-ready` and the reason. No token is required.
   */
  async probe(state: "live" | "ready"): Promise<void> {
    await this.#transport.send([state === "live" ? "livez" : "readyz"]);
  }

  /**
   * Yields immediately, and then whenever something changes, at most twice per second. Throws a HoldfastClientError with the
   * code `unreachable` if the connection is lost.
   *
   * @example for await (const _change of admin.changes()) console.log(await admin.invocations.count());
   */
  changes(options: ChangeOptions = {}): AsyncGenerator<Change, void, undefined> {
    return followChangeStream(this.#transport, options);
  }

  /** Returns the server's version, supported protocols and public key. */
  version(): Promise<VersionInfo> {
    return this.#transport.json(["version"]);
  }

  /** Returns the name and role of the admin token. The role determines what the token is allowed to do. */
  whoami(): Promise<Identity> {
    return this.#transport.json(["whoami"]);
  }

  /**
   * Returns the servers that share a log, including the leader and each follower's lag. Throws a HoldfastClientError with
   * the code `not-clustered` if this server does not share its log.
   */
  cluster(): Promise<ClusterInfo> {
    return this.#transport.json(["cluster"]);
  }

  /**
   * Hands leadership over to another server and returns the cluster's state once there is a new leader. Requests do not fail
   * during a handover. If no other server takes over within a few seconds, the previous leader resumes. Throws a
   * HoldfastClientError with the code `no-other-server` if there is no follower.
   */
  handOver(): Promise<ClusterInfo> {
    return handOver(this.#transport);
  }

  /**
   * Starts to move a server's partitions to the other servers, and returns without waiting. `cluster()` shows the progress. Throws
   * a HoldfastClientError with the code `removal-blocked` if too few servers would remain.
   */
  removeServer(name: string): Promise<ClusterInfo> {
    return this.#transport.exchange("PUT", ["cluster", "removals", name], {});
  }

  /** Cancels `removeServer`, so that the server gets partitions again. */
  cancelServerRemoval(name: string): Promise<ClusterInfo> {
    return this.#transport.json(["cluster", "removals", name], { method: "DELETE" });
  }

  /**
   * Makes an upgraded cluster write its newest data format, after which older versions cannot join. Throws a HoldfastClientError
   * with the code `upgrade-blocked` while an older server runs.
   */
  finishUpgrade(): Promise<ClusterInfo> {
    return this.#transport.exchange("POST", ["cluster", "finish-upgrade"], {});
  }

  /** Activates restored data, which then resumes all work. Stop the original first. Does nothing if the data is active. */
  activate(): Promise<ActivationResult> {
    return this.#transport.exchange("POST", ["activate"], {});
  }

  /** Returns all of the server's limits, such as the maximum input size, and the setting that controls each one. */
  async limits(): Promise<readonly LimitInfo[]> {
    return unwrapListResponse(await this.#transport.json(["limits"]));
  }

  /**
   * Returns the open incidents, most severe first, with their impact and suggested actions. Also returns recently resolved
   * incidents.
   */
  incidents(): Promise<IncidentReport> {
    return this.#transport.json(["incidents"]);
  }

  /**
   * Returns an open or resolved incident with its timeline. Throws a HoldfastClientError with the code `incident-not-found`
   * if the incident is no longer retained.
   */
  incident(id: string): Promise<IncidentDetail> {
    return this.#transport.json(["incidents", id]);
  }

  /**
   * Acknowledges an incident to show that it is being handled. If the incident has `requiresAcknowledgement` set,
   * acknowledging also closes the incident.
   */
  acknowledgeIncident(id: string, request: AcknowledgeIncidentRequest = {}): Promise<Incident> {
    return this.#transport.exchange("POST", ["incidents", id, "acknowledge"], request);
  }

  /** Removes an acknowledgement. If the acknowledgement had closed the incident, the incident is reopened. */
  unacknowledgeIncident(id: string): Promise<Incident> {
    return this.#transport.exchange("POST", ["incidents", id, "unacknowledge"], {});
  }

  /**
   * Sends a test alert to each receiver and returns the responses. This method does not throw if a receiver fails, so check
   * `accepted`. Throws a HoldfastClientError with the code `not-found` if there is no such receiver.
   */
  testAlerts(request: AlertTestRequest = {}): Promise<AlertTestReport> {
    return this.#transport.exchange("POST", ["alerts", "test"], request);
  }

  /**
   * Returns up to 30 days of history: the calls, failures and durations of handlers and steps, as well as queues and disk
   * usage.
   *
   * @example const { series } = await admin.history({ service: "billing", last: "7d" });
   */
  history(filter: MetricsFilter = {}): Promise<MetricsResponse> {
    const parameters = Object.entries(filter).filter(([, value]) => value !== undefined);
    // `String` joins a list with commas.
    const query = Object.fromEntries(parameters.map(([name, value]) => [name, String(value)]));
    return this.#transport.json(["history"], { query });
  }

  /** Returns all settings, with the value and source of each. */
  async config(): Promise<readonly ConfigEntryInfo[]> {
    return unwrapListResponse(await this.#transport.json(["config"]));
  }

  /**
   * Creates a backup of the running server and returns it as a stream. The stream ends with checksums, so a truncated stream
   * is not a valid backup.
   */
  async backup(): Promise<BackupStream> {
    const response = await this.#transport.send(["backup"]);
    return { bytes: Number(response.headers.get("content-length")), contents: toBodyStream(response) };
  }

  /**
   * Runs one SELECT over the documented views. Integers that a JavaScript number cannot represent exactly are returned as
   * strings.
   *
   * @example await admin.query({ query: "SELECT id FROM sys_invocation WHERE status = ?", parameters: ["paused"] });
   */
  async query(request: QueryRequest): Promise<QueryResponse> {
    const body = encodeAdminJsonBody(request);
    const response = await this.#transport.send(["query"], {
      method: "POST",
      body,
      headers: { accept: TABLE_TYPE },
      isRepeatable: true,
    });
    return JSON.parse(await response.text(), keepLargeIntegers) as QueryResponse;
  }

  /**
   * Returns all promises of one workflow run, with the invocations that are waiting for them.
   *
   * @param scope.scope The scope that the workflow was started in, if any.
   */
  async promises(
    workflow: string,
    key: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Promise<readonly PromiseInfo[]> {
    const path = ["services", workflow, "promises", key];
    return unwrapListResponse(await this.#transport.json(path, { query: { scope } }));
  }

  /** Returns one promise of a workflow run. */
  promise(
    workflow: string,
    key: string,
    name: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Promise<PromiseInfo> {
    return this.#transport.json(["services", workflow, "promises", key, name], { query: { scope } });
  }

  /**
   * Returns one page of the pending promises and awakeables that invocations are waiting for, oldest first.
   *
   * @param options.limit The number of invocations per page.
   */
  decisions(
    options: { readonly service?: string; readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<OpenDecision>> {
    return this.#transport.json(["decisions"], { query: { ...options } });
  }

  /** Settles an awakeable as an operator. `resolve` and `reject` return false if the awakeable was already settled. */
  settleAwakeable(id: string): {
    readonly resolve: (value?: unknown) => Promise<boolean>;
    readonly reject: (reason: string) => Promise<boolean>;
  } {
    const settle = async (verb: string, value: unknown, what: string): Promise<boolean> => {
      const { status } = await this.#transport.json<CompleteAwakeableResponse>(["awakeables", id, verb], {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: this.#transport.values.encode(value, what),
      });
      return status === "accepted";
    };
    return {
      resolve: (value) => settle("resolve", value, "value of the awakeable"),
      reject: (reason) => settle("reject", { message: reasonText(reason) }, "reason"),
    };
  }

  /** Settles a promise as an operator. This works even if the workflow is not accessible to callers. */
  settlePromise(
    workflow: string,
    key: string,
    name: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Pick<PromiseHandle<unknown, unknown>, "resolve" | "reject"> {
    return new PromiseHandle(this.#transport, ["services", workflow, "promises", key, name], { scope });
  }
}

class DeploymentAdmin extends AdminResource {
  async list(): Promise<readonly DeploymentInfo[]> {
    return unwrapListResponse(await this.transport.json(["deployments"]));
  }

  get(id: string): Promise<DeploymentInfo> {
    return this.transport.json(["deployments", id]);
  }

  /**
   * Registers the services at an address. New invocations use the new deployment. Running invocations stay on their current
   * one.
   *
   * @example await admin.deployments.register({ url: "http://localhost:9080" });
   */
  register(request: RegisterDeploymentRequest): Promise<RegisterDeploymentResponse> {
    return this.transport.exchange("POST", ["deployments"], request);
  }

  /**
   * Checks whether the in-flight invocations are compatible with a deployment, or with the handlers at an address. No step
   * is executed and nothing is changed.
   *
   * @example const { stop, groups } = await admin.deployments.check({ url: "http://localhost:9081" });
   */
  check(request: CompatibilityRequest): Promise<CompatibilityReport> {
    return this.transport.exchange("POST", ["check"], request);
  }

  /** Lists the triggers that would change if code with this manifest were registered at a new address. */
  checkTriggers(request: CheckTriggersRequest): Promise<CheckTriggersResponse> {
    return this.transport.exchange("POST", ["check", "triggers"], request);
  }

  /** Returns the in-flight invocations that are waiting for a version that no deployment serves, grouped by cause. */
  unserved(): Promise<CompatibilityReport> {
    return this.transport.json(["deployments", "unserved"]);
  }

  /**
   * Returns the names that the newest code passes to `ctx.since`, and the in-flight invocations that still need each name.
   * This replays their journals.
   */
  async since(): Promise<readonly SinceName[]> {
    return unwrapListResponse(await this.transport.json(["deployments", "since"]));
  }

  /**
   * Makes an earlier deployment the newest one again, so that new calls to its services are routed to it. Invocations on
   * other deployments are not moved. The deployment must be reachable, because the server contacts it first.
   */
  async activate(
    id: string,
    options: Pick<RegisterDeploymentRequest, "breaking" | "dryRun"> = {},
  ): Promise<RegisterDeploymentResponse> {
    const deployment = await this.get(id);
    const url = addressOf(deployment);
    try {
      return await this.transport.exchange("POST", ["deployments", deployment.id, "activate"], options);
    } catch (error) {
      // Servers that predate the release history do not have this route.
      if (!(error instanceof HoldfastClientError) || error.code !== "not-found") throw error;
      return await this.register({ url, force: true, ...options });
    }
  }

  /**
   * Changes the address of a deployment. The new address must serve the same handlers. Use this when invocations cannot
   * continue at the old address. To deploy a different version of the handlers, register a new deployment instead.
   */
  move(id: string, url: string, options: { readonly dryRun?: boolean } = {}): Promise<DeploymentInfo> {
    return this.transport.exchange("PATCH", ["deployments", id], { url, ...options });
  }

  /**
   * Removes a deployment.
   *
   * @param options.force Remove the deployment even if it is in use. New calls to it are then rejected, and invocations that
   * need it are paused.
   */
  async remove(id: string, options: { readonly force?: boolean } = {}): Promise<void> {
    await this.transport.send(["deployments", id], { method: "DELETE", query: { force: options.force } });
  }
}

function addressOf({ id, url }: DeploymentInfo): string {
  if (url !== undefined) return url;
  throw new TypeError(
    `${id} runs in the server's own process, and becomes the newest deployment whenever that process starts.`,
  );
}

/** Options for `admin.services.send`. */
export interface AdminSendRequest extends FlowControl, QueueOptions {
  /** The key of the object or workflow. */
  readonly key?: string;
  readonly input?: unknown;
  /** The delay before the invocation starts. By default, it starts immediately. */
  readonly delay?: Duration;
  readonly idempotencyKey?: string;
}

class ServiceAdmin extends AdminResource {
  async list(): Promise<readonly ServiceInfo[]> {
    return unwrapListResponse(await this.transport.json(["services"]));
  }

  get(name: string): Promise<ServiceInfo> {
    return this.transport.json(["services", name]);
  }

  /** Returns the retired services, which `list` omits. */
  async retired(): Promise<readonly RetiredService[]> {
    const body: { readonly retired?: readonly RetiredService[] } = await this.transport.json(["services"]);
    return body.retired ?? [];
  }

  /** Stops a service's triggers and rejects its new calls until `reinstate`. Accepted work still runs, and state is kept. */
  retire(name: string, request: { readonly dryRun?: boolean } = {}): Promise<RetirementChange> {
    return this.transport.exchange("POST", ["services", name, "retire"], request);
  }

  /** Ends a retirement. New calls go to the newest deployment that serves the service. */
  reinstate(name: string, request: { readonly dryRun?: boolean } = {}): Promise<RetirementChange> {
    return this.transport.exchange("POST", ["services", name, "reinstate"], request);
  }

  /** Returns the release history of a service, with the health of each release. */
  releases(name: string): Promise<ReleaseHistory> {
    return this.transport.json(["services", name, "releases"]);
  }

  /**
   * Routes new calls to the last healthy release, and moves the compatible open invocations of all later releases to it.
   *
   * @example const { going, staying } = await admin.services.rollBack("billing", { because: "payments fail" });
   */
  rollBack(name: string, request: RollBackRequest): Promise<RollBack> {
    return this.transport.exchange("POST", ["services", name, "roll-back"], request);
  }

  /**
   * Sends a one-way call to a handler as an operator. This also works for private handlers.
   *
   * @example await admin.services.send("cleanup", "remove", { input: { app: "shop" }, delay: "3d" });
   */
  send(service: string, handler: string, request: AdminSendRequest = {}): Promise<SendResponse> {
    const { input, key, delay, idempotencyKey, scope, limitKey } = request;
    const query = { key, delay, idempotencyKey, scope, limitKey, queue: encodeQueueParam(request) };
    return this.transport.json(["services", service, "handlers", handler, "send"], {
      method: "POST",
      query,
      headers: { "content-type": "application/json" },
      body: this.transport.values.encode(input, "input"),
    });
  }
}

/** A JSON.parse reviver that keeps the source text of an integer that would be rounded. */
function keepLargeIntegers(_name: string, value: unknown, written?: { readonly source?: string }): unknown {
  const isRounded = typeof value === "number" && Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && /^-?\d+$/.test(written?.source ?? "") ? written?.source : value;
}

function scheduleAdmin(transport: ClientTransport): Schedules {
  const toJson = transport.values.scheduleJson;
  return {
    create: async (name, { service, handler }, options) =>
      transport.exchange("POST", ["schedules"], { ...toJson(options), name, service, handler }),
    get: (name) => transport.json(["schedules", name]),
    list: (filter = {}) => transport.json(["schedules"], { query: { ...filter } }),
    update: async (name, changes) => transport.exchange("PATCH", ["schedules", name], toJson(changes)),
    pause: (name, reason) => transport.exchange("POST", ["schedules", name, "pause"], { reason }),
    resume: (name) => transport.exchange("POST", ["schedules", name, "resume"], {}),
    run: (name, options = {}) => transport.exchange("POST", ["schedules", name, "run"], options),
    purge: (name) => transport.exchange("POST", ["schedules", name, "purge"], {}),
    backfill: (name, request) => transport.exchange("POST", ["schedules", name, "backfill"], request),
    delete: (name) => transport.json(["schedules", name], { method: "DELETE" }),
  };
}

/** Manages the kinds of failure that send no first-failure alert. A rise in their rate still opens an incident. */
class ExpectedFailureAdmin extends AdminResource {
  async list(): Promise<readonly ExpectedFailure[]> {
    return unwrapListResponse(await this.transport.json(["expected-failures"]));
  }

  /**
   * Marks a kind of failure as expected. If it is already marked, returns the existing mark.
   *
   * @example await admin.expectedFailures.add({ service: "billing", handler: "charge", step: "charge card", code: "card-declined" });
   */
  add(kind: FailureKind): Promise<ExpectedFailure> {
    return this.transport.exchange("POST", ["expected-failures"], kind);
  }

  /** Removes a mark, and returns it. Throws a HoldfastClientError with the code `not-found` if there is no such mark. */
  delete(id: string): Promise<ExpectedFailure> {
    return this.transport.json(["expected-failures", id], { method: "DELETE" });
  }
}

/** A service, or one of its handlers. */
export type TagDefinitionScope = { readonly service: string; readonly handler?: string };

/** Manages tags, which are the input fields that operators can use to search for invocations. */
class TagAdmin extends AdminResource {
  /** Returns the tags that new invocations receive, whether defined by handlers or by operators. */
  async list(service?: string): Promise<readonly TagPathInfo[]> {
    return unwrapListResponse(await this.transport.json(["tags"], { query: { service } }));
  }

  /**
   * Defines tags by their paths in the input. This works for handlers of any SDK. The tags apply to new invocations and
   * persist across deploys. Returns all tags of the service.
   *
   * @example await admin.tags.set({ service: "billing" }, { customer: "$.customer.id" });
   */
  async set(
    target: TagDefinitionScope,
    paths: Readonly<Record<string, string>>,
  ): Promise<readonly TagPathInfo[]> {
    return unwrapListResponse(await this.transport.exchange("PUT", ["tags"], { ...target, paths }));
  }

  /**
   * Removes a tag that was defined with `set`. Existing invocations keep their tags. Returns the remaining tags of the
   * service.
   */
  async delete(target: TagDefinitionScope, name: string): Promise<readonly TagPathInfo[]> {
    const query = { ...target, name };
    return unwrapListResponse(await this.transport.json(["tags"], { method: "DELETE", query }));
  }
}

/** Manages the webhook deliveries that could not be verified when they arrived. */
class WebhookQueueAdmin extends AdminResource {
  /** Iterates over the matching deliveries, oldest first. */
  each(filter: WebhookQueueFilter = {}): AsyncGenerator<QueuedDelivery, void, undefined> {
    return eachPagedItem((cursor) =>
      this.transport.json(["webhook-queue"], { query: { ...filter, cursor } }),
    );
  }

  /** Verifies the matching rejected deliveries again. */
  retry(filter: WebhookQueueFilter = {}): Promise<WebhookQueueChange> {
    return this.transport.exchange("POST", ["webhook-queue", "retry"], {}, { ...filter });
  }

  /** Deletes the matching deliveries. An empty filter is an error: pass "all" instead. */
  delete(filter: WebhookQueueFilter | "all"): Promise<WebhookQueueChange> {
    const query = filter === "all" ? { all: "true" } : { ...filter };
    return this.transport.json(["webhook-queue"], { method: "DELETE", query });
  }
}

type EventQuery = EventFilter & { readonly sort?: EventSort | undefined };

/** Manages the events that the server retains. */
class EventAdmin extends AdminResource {
  /** Returns one page of events. By default, they are ordered by scope, name, key and time. */
  list(
    filter: EventQuery = {},
    page: { readonly limit?: number | undefined; readonly cursor?: string | undefined } = {},
  ): Promise<Page<EventInfo>> {
    return this.transport.json(["events"], { query: { ...filter, ...page } });
  }

  /** Iterates over the events of all pages. */
  each(filter: EventQuery = {}): AsyncGenerator<EventInfo, void, void> {
    return eachPagedItem((cursor) => this.list(filter, { cursor }));
  }

  /**
   * Deletes events, and removes them from the batches that have not started. Invocations keep the payloads that they received.
   *
   * @example await admin.events.delete({ key: customerId });
   */
  delete(request: DeleteEventsRequest): Promise<DeletedEvents> {
    return this.transport.json(["events"], { method: "DELETE", query: request });
  }

  /**
   * Delivers events to one subscriber that has not received them. It is safe to repeat, unless `again` is set.
   *
   * @example await admin.events.redeliver({ name: "order/paid", missed: true, service: "receipts", handler: "send" });
   */
  redeliver(request: RedeliverEventsRequest): Promise<RedeliveredEvents> {
    return this.transport.exchange("POST", ["events", "redeliver"], request);
  }
}

/** The interval between polls for the leader, in milliseconds. */
const POLL_MS = 100;
/**
 * The time to wait for a new leader, in milliseconds. It is long enough for the old leader to first make all accepted work
 * durable.
 */
const LEAD_MS_MAX = 60_000;
/** The time to wait for the old leader to rejoin as a follower, in milliseconds. */
const FOLLOW_MS_MAX = 5_000;

async function handOver(transport: ClientTransport): Promise<ClusterInfo> {
  const before = await transport.exchange<ClusterInfo>("POST", ["cluster", "hand-over"], {});
  const own = before.partitions?.filter(({ servers }) => servers[0]?.name === before.servers[0]?.name) ?? [];
  const hasMoved = (now: ClusterInfo): boolean =>
    now.epoch > before.epoch && own.every(({ id, epoch = 0 }) => (now.partitions?.[id]?.epoch ?? 0) > epoch);
  if (hasMoved(await pollCluster(transport, LEAD_MS_MAX, hasMoved))) {
    const hasAllServers = (now: ClusterInfo): boolean =>
      now.servers.length >= Math.min(before.servers.length, now.replicas ?? Infinity);
    return pollCluster(transport, FOLLOW_MS_MAX, hasAllServers);
  }
  throw new HoldfastClientError("The leader did not change within one minute of the handover request", {
    code: "not-ready",
    status: 0,
    hint: "Check the leader's log for the cause.",
    source: "client",
  });
}

/** Polls the cluster's state, and returns it as soon as `isDone` accepts it or `ms` has elapsed. */
async function pollCluster(
  transport: ClientTransport,
  ms: number,
  isDone: (now: ClusterInfo) => boolean,
): Promise<ClusterInfo> {
  const until = Date.now() + ms;
  for (;;) {
    const now = await transport.json<ClusterInfo>(["cluster"]);
    if (isDone(now) || Date.now() > until) return now;
    await sleep(POLL_MS);
  }
}

/** Manages the subscriptions that invoke a handler for each record of a Kafka topic. */
class SubscriptionAdmin extends AdminResource implements Subscriptions {
  create(request: SubscriptionRequest): Promise<SubscriptionDetail> {
    return this.transport.exchange("POST", ["subscriptions"], request);
  }

  async list(): Promise<readonly SubscriptionInfo[]> {
    return (await this.transport.json<{ subscriptions: SubscriptionInfo[] }>(["subscriptions"]))
      .subscriptions;
  }

  get(id: string): Promise<SubscriptionDetail> {
    return this.transport.json(["subscriptions", id]);
  }

  update(id: string, update: SubscriptionUpdate): Promise<SubscriptionDetail> {
    return this.transport.exchange("PATCH", ["subscriptions", id], update);
  }

  delete(id: string): Promise<DeletedSubscription> {
    return this.transport.json(["subscriptions", id], { method: "DELETE" });
  }
}

/** Manages the Kafka clusters that subscriptions read from. Responses never contain credentials. */
class KafkaClusterAdmin extends AdminResource {
  /** @example await admin.kafkaClusters.create("main", { "bootstrap.servers": "broker:9092" }); */
  create(name: string, properties: KafkaProperties): Promise<KafkaClusterInfo> {
    return this.transport.exchange("POST", ["kafka-clusters"], { name, properties });
  }

  async list(): Promise<readonly KafkaClusterInfo[]> {
    return (await this.transport.json<{ clusters: KafkaClusterInfo[] }>(["kafka-clusters"])).clusters;
  }

  /** Replaces all properties, and reconnects the cluster's subscriptions. The value `***` keeps the stored value. */
  update(name: string, properties: KafkaProperties): Promise<KafkaClusterInfo> {
    return this.transport.exchange("PATCH", ["kafka-clusters", name], { properties });
  }

  /** Rejects if a subscription uses the cluster, unless `force` is set. */
  async delete(name: string, { force = false }: { readonly force?: boolean } = {}): Promise<void> {
    await this.transport.json(["kafka-clusters", name], {
      method: "DELETE",
      query: { force: String(force) },
    });
  }
}
