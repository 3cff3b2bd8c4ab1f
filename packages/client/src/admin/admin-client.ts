/** Client of the operators' API. */
import {
  REASON_HEADER,
  reasonText,
  type AlertTestReport,
  type AlertTestRequest,
  type AuditEntry,
  type AuditFilter,
  type CheckReport,
  type CheckRequest,
  type ClusterInfo,
  type CompletionResponse,
  type ConfigEntryInfo,
  type DeploymentInfo,
  type Duration,
  type FlowControl,
  type QueueOptions,
  type HealthInfo,
  type HistoryFilter,
  type HistoryInfo,
  type AcknowledgeRequest,
  type Incident,
  type IncidentReport,
  type Identity,
  type LimitInfo,
  type OpenDecision,
  type Page,
  type PromiseInfo,
  type QueryRequest,
  type QueryResponse,
  type RegisterDeploymentRequest,
  type RegisterDeploymentResponse,
  type Schedules,
  type SendResponse,
  type ServiceInfo,
  type ReleaseHistory,
  type RollBack,
  type RollBackRequest,
  type SinceName,
  type VersionInfo,
} from "@holdfast/protocol";

import { queueTextOf } from "../address.ts";
import { errorFromResponse, HoldfastClientError } from "../errors.ts";
import { PromiseHandle } from "../promise-handle.ts";
import { bodyOf, utf8Header, type Transport } from "../transport.ts";
import { followChanges, type Change, type ChangeOptions } from "./changes.ts";
import { handOver } from "./hand-over.ts";
import { InvocationAdmin } from "./invocation-admin.ts";
import { LimitRuleAdmin } from "./limit-rule-admin.ts";
import { itemsOf, type Listed } from "./listed.ts";
import { scheduleAdmin } from "./schedule-admin.ts";
import { StateAdmin } from "./state-admin.ts";
import { TagAdmin } from "./tag-admin.ts";

/** Response format with the names of the columns, and an array for each row. */
const TABLE_TYPE = "application/vnd.holdfast.table+json";

export interface BackupStream {
  /** Length of the contents. */
  readonly bytes: number;
  /** A tar file, see docs/backup.md. */
  readonly contents: ReadableStream<Uint8Array>;
}

/**
 * The operators' API: what the command line does, for programs.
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
  readonly limitRules: LimitRuleAdmin;
  readonly schedules: Schedules;
  readonly tags: TagAdmin;
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
    this.deployments = new DeploymentAdmin(transport);
    this.services = new ServiceAdmin(transport);
    this.invocations = new InvocationAdmin(transport);
    this.state = new StateAdmin(transport);
    this.limitRules = new LimitRuleAdmin(transport);
    this.schedules = scheduleAdmin(transport);
    this.tags = new TagAdmin(transport);
  }

  /**
   * The same client, which gives a reason for everything that it changes. The server keeps it with the name of the token.
   *
   * @example await admin.because("stuck since the outage").invocations.kill(id);
   */
  because(reason: string): AdminClient {
    const line = reason.replace(/[\s\p{Cc}]+/gu, " ").trim();
    return new AdminClient(this.#transport.with({ [REASON_HEADER]: utf8Header(line) }));
  }

  /** One page of who changed what, the newest first. */
  audit(
    filter: AuditFilter & { readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<AuditEntry>> {
    return this.#transport.json(["audit"], { query: { ...filter } });
  }

  /**
   * Health of the server: its log, disk, memory and deployments.
   *
   * @param options.counts Also count invocations by status. This takes time if there are very many.
   */
  async health(options: { readonly counts?: boolean } = {}): Promise<HealthInfo> {
    const response = await this.#transport.receive(["health"], { query: { counts: options.counts } });
    // A server that has failed says so with its status, and why in the usual answer.
    const body: unknown = await response
      .clone()
      .json()
      .catch(() => undefined);
    if (typeof body === "object" && body !== null && "partitions" in body) return body as HealthInfo;
    throw await errorFromResponse(response);
  }

  /**
   * Asks whether the server is "live" (its process need not be replaced) or "ready" (it accepts work). Throws a HoldfastClientError
   * `not-ready` with the reason if it is not. Needs no token.
   */
  async probe(state: "live" | "ready"): Promise<void> {
    await this.#transport.send([state === "live" ? "livez" : "readyz"]);
  }

  /**
   * Yields at once, and then whenever something has changed, at most twice a second. Throws a HoldfastClientError with the code
   * `unreachable` when the connection is lost.
   *
   * @example for await (const _change of admin.changes()) console.log(await admin.invocations.count());
   */
  changes(options: ChangeOptions = {}): AsyncGenerator<Change, void, undefined> {
    return followChanges(this.#transport, options);
  }

  /** Version of the server, the protocols that it speaks, and its public key. */
  version(): Promise<VersionInfo> {
    return this.#transport.json(["version"]);
  }

  /** Name and role of the admin token, and so what it may be used for. */
  whoami(): Promise<Identity> {
    return this.#transport.json(["whoami"]);
  }

  /**
   * The servers that share a log: who leads, and how far behind the others are. Throws a HoldfastClientError `not-clustered` if this server
   * shares its log with no other.
   */
  cluster(): Promise<ClusterInfo> {
    return this.#transport.json(["cluster"]);
  }

  /**
   * Lets another server lead, and returns the servers when one does. No request fails because of it. If none takes over within seconds, the
   * same one leads again. Throws a HoldfastClientError `no-other-server` if none follows.
   */
  handOver(): Promise<ClusterInfo> {
    return handOver(this.#transport);
  }

  /** All limits of the server, e.g. of the size of an input, with the setting that changes each. */
  async limits(): Promise<readonly LimitInfo[]> {
    return itemsOf(await this.#transport.json<Listed<LimitInfo>>(["limits"]));
  }

  /** Open incidents, worst first, with their impact and suggested actions; and recently resolved incidents. */
  incidents(): Promise<IncidentReport> {
    return this.#transport.json(["incidents"]);
  }

  /** Records that someone is handling an incident. This closes an incident that has `requiresAcknowledgement`. */
  acknowledgeIncident(id: string, request: AcknowledgeRequest = {}): Promise<Incident> {
    return this.#transport.exchange("POST", ["incidents", id, "acknowledge"], request);
  }

  /** Removes an acknowledgement. This reopens an incident that the acknowledgement closed. */
  unacknowledgeIncident(id: string): Promise<Incident> {
    return this.#transport.exchange("POST", ["incidents", id, "unacknowledge"], {});
  }

  /**
   * Sends a test alert to each receiver, and returns the responses. A receiver that fails does not make this method throw: check
   * `accepted`. Throws a HoldfastClientError `not-found` if there is no such receiver.
   */
  testAlerts(request: AlertTestRequest = {}): Promise<AlertTestReport> {
    return this.#transport.exchange("POST", ["alerts", "test"], request);
  }

  /**
   * Calls, failures and durations of handlers and steps, queues and the disk, over the last 30 days at most.
   *
   * @example const { series } = await admin.history({ service: "billing", last: "7d" });
   */
  history({ kinds, ...filter }: HistoryFilter = {}): Promise<HistoryInfo> {
    const query = { ...filter, ...(kinds === undefined ? {} : { kinds: kinds.join(",") }) };
    return this.#transport.json(["history"], { query });
  }

  /** All settings with their values and where each comes from. */
  async config(): Promise<readonly ConfigEntryInfo[]> {
    return itemsOf(await this.#transport.json<Listed<ConfigEntryInfo>>(["config"]));
  }

  /**
   * Makes a backup of the server while it runs, and returns it as a stream. The last bytes are checksums: a shorter stream is no
   * backup.
   */
  async backup(): Promise<BackupStream> {
    const response = await this.#transport.send(["backup"]);
    const contents = response.body ?? new Response("").body;
    if (contents === null) throw new TypeError("This runtime has no streams");
    return { bytes: Number(response.headers.get("content-length")), contents };
  }

  /**
   * Runs one SELECT over the documented views. Integers that a JavaScript number cannot hold exactly are returned as text.
   *
   * @example await admin.query({ query: "SELECT id FROM sys_invocation WHERE status = ?", parameters: ["paused"] });
   */
  async query(request: QueryRequest): Promise<QueryResponse> {
    const body = new TextEncoder().encode(JSON.stringify(request));
    const response = await this.#transport.send(["query"], {
      method: "POST",
      body,
      headers: { accept: TABLE_TYPE },
      isRepeatable: true,
    });
    return JSON.parse(await response.text(), exactly) as QueryResponse;
  }

  /**
   * All promises of one workflow run, with the invocations that wait for them.
   *
   * @param scope.scope Scope that the workflow was started in, if any.
   */
  async promises(
    workflow: string,
    key: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Promise<readonly PromiseInfo[]> {
    const path = ["services", workflow, "promises", key];
    return itemsOf(await this.#transport.json<Listed<PromiseInfo>>(path, { query: { scope } }));
  }

  /** One promise of a workflow. */
  promise(
    workflow: string,
    key: string,
    name: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Promise<PromiseInfo> {
    return this.#transport.json(["services", workflow, "promises", key, name], { query: { scope } });
  }

  /**
   * One page of the open promises and awakeables that invocations wait for, the oldest first.
   *
   * @param options.limit Number of invocations per page.
   */
  decisions(
    options: { readonly service?: string; readonly limit?: number; readonly cursor?: string } = {},
  ): Promise<Page<OpenDecision>> {
    return this.#transport.json(["decisions"], { query: { ...options } });
  }

  /** Settles an awakeable as an operator. Both resolve with false if it had an outcome already. */
  settleAwakeable(id: string): {
    readonly resolve: (value?: unknown) => Promise<boolean>;
    readonly reject: (reason: string) => Promise<boolean>;
  } {
    const settle = async (verb: string, value: unknown, what: string): Promise<boolean> => {
      const { status } = await this.#transport.json<CompletionResponse>(["awakeables", id, verb], {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: bodyOf(value, what),
      });
      return status === "accepted";
    };
    return {
      resolve: (value) => settle("resolve", value, "value of the awakeable"),
      reject: (reason) => settle("reject", { message: reasonText(reason) }, "reason"),
    };
  }

  /** Settles a promise as an operator. This also works if callers cannot reach the workflow. */
  settlePromise(
    workflow: string,
    key: string,
    name: string,
    { scope }: Pick<FlowControl, "scope"> = {},
  ): Pick<PromiseHandle<unknown, unknown>, "resolve" | "reject"> {
    return new PromiseHandle(this.#transport, ["services", workflow, "promises", key, name], { scope });
  }
}

class DeploymentAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  async list(): Promise<readonly DeploymentInfo[]> {
    return itemsOf(await this.#transport.json<Listed<DeploymentInfo>>(["deployments"]));
  }

  get(id: string): Promise<DeploymentInfo> {
    return this.#transport.json(["deployments", id]);
  }

  /**
   * Registers the services at an address. New invocations go there; running ones stay on their deployment.
   *
   * @example await admin.deployments.register({ url: "http://localhost:9080" });
   */
  register(request: RegisterDeploymentRequest): Promise<RegisterDeploymentResponse> {
    return this.#transport.exchange("POST", ["deployments"], request);
  }

  /**
   * Asks a deployment, or the handlers at an address, whether the open invocations would go on there. Nothing is executed or changed.
   *
   * @example const { stop, groups } = await admin.deployments.check({ url: "http://localhost:9081" });
   */
  check(request: CheckRequest): Promise<CheckReport> {
    return this.#transport.exchange("POST", ["check"], request);
  }

  /** The open invocations that wait for a version that nobody serves, in groups by their cause. */
  unserved(): Promise<CheckReport> {
    return this.#transport.json(["deployments", "unserved"]);
  }

  /** The names that the newest code passes to `ctx.since`, and which open invocations need them. It replays their journals. */
  async since(): Promise<readonly SinceName[]> {
    return itemsOf(await this.#transport.json<Listed<SinceName>>(["deployments", "since"]));
  }

  /**
   * Makes a deployment the newest again: new calls of its services go there, and what others run stays there. Its handlers are asked
   * first, so they have to be reachable.
   */
  async activate(
    id: string,
    options: Pick<RegisterDeploymentRequest, "breaking" | "dryRun"> = {},
  ): Promise<RegisterDeploymentResponse> {
    const deployment = await this.get(id);
    const url = addressOf(deployment);
    try {
      return await this.#transport.exchange("POST", ["deployments", deployment.id, "activate"], options);
    } catch (error) {
      // Servers that predate the release history do not have this route.
      if (!(error instanceof HoldfastClientError) || error.code !== "not-found") throw error;
      return await this.register({ url, force: true, ...options });
    }
  }

  /**
   * Changes the address of a deployment, where the same handlers have to be served. For invocations that cannot go on at the old one;
   * another version of them is another deployment.
   */
  move(id: string, url: string, options: { readonly dryRun?: boolean } = {}): Promise<DeploymentInfo> {
    return this.#transport.exchange("PATCH", ["deployments", id], { url, ...options });
  }

  /**
   * Removes a deployment.
   *
   * @param options.force Remove it even if it is in use. New calls to it are then refused, and invocations that need it pause.
   */
  async remove(id: string, options: { readonly force?: boolean } = {}): Promise<void> {
    await this.#transport.send(["deployments", id], { method: "DELETE", query: { force: options.force } });
  }
}

function addressOf({ id, url }: DeploymentInfo): string {
  if (url !== undefined) return url;
  throw new TypeError(`${id} is served by the server's own process, and is its newest whenever that starts.`);
}

/** Options of `admin.services.send`. */
export interface OperatorSendRequest extends FlowControl, QueueOptions {
  /** For objects and workflows. */
  readonly key?: string;
  readonly input?: unknown;
  /** Start after this time. Default: at once. */
  readonly delay?: Duration;
  readonly idempotencyKey?: string;
}

class ServiceAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  async list(): Promise<readonly ServiceInfo[]> {
    return itemsOf(await this.#transport.json<Listed<ServiceInfo>>(["services"]));
  }

  get(name: string): Promise<ServiceInfo> {
    return this.#transport.json(["services", name]);
  }

  /** Which code has served the service, and the health of each release. */
  releases(name: string): Promise<ReleaseHistory> {
    return this.#transport.json(["services", name, "releases"]);
  }

  /**
   * Routes new calls to the last healthy release, and moves the compatible open invocations of all later releases to it.
   *
   * @example const { going, staying } = await admin.services.rollBack("billing", { because: "payments fail" });
   */
  rollBack(name: string, request: RollBackRequest): Promise<RollBack> {
    return this.#transport.exchange("POST", ["services", name, "roll-back"], request);
  }

  /**
   * Sends to a handler as an operator, also to a private one.
   *
   * @example await admin.services.send("cleanup", "remove", { input: { app: "shop" }, delay: "3d" });
   */
  send(service: string, handler: string, request: OperatorSendRequest = {}): Promise<SendResponse> {
    const { input, key, delay, idempotencyKey, scope, limitKey } = request;
    const query = { key, delay, idempotencyKey, scope, limitKey, queue: queueTextOf(request) };
    return this.#transport.json(["services", service, "handlers", handler, "send"], {
      method: "POST",
      query,
      headers: { "content-type": "application/json" },
      body: bodyOf(input, "input"),
    });
  }
}

/** For JSON.parse: keeps the written form of an integer that would be rounded. */
function exactly(_name: string, value: unknown, written?: { readonly source?: string }): unknown {
  const isRounded = typeof value === "number" && Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && /^-?\d+$/.test(written?.source ?? "") ? written?.source : value;
}
