/** Slipway's API for programs and pages, with plain `fetch`. */

import type { Activation } from "../../database/activate.ts";
import type { DeploymentStatus } from "../../model/deployment-status.ts";
import type { WantedImage } from "../../model/interfaces/images.ts";
import { PRODUCTION } from "../../model/production.ts";
import type { Role } from "../../model/roles.ts";
import type { DeedView } from "../../operations/audit.ts";
import type { PlannedDeletion } from "../../operations/deletions.ts";
import type { DomainView } from "../../operations/domains.ts";
import type { EventView } from "../../operations/events.ts";
import type { LogView } from "../../operations/logs.ts";
import type { MachineView } from "../../operations/machine.ts";
import type { NewToken, TokenView } from "../../operations/tokens.ts";
import type { NewUpload } from "../../operations/upload-requests.ts";
import type { VariableChange, VariableView } from "../../operations/variables.ts";
import type {
  ActivationView,
  DeploymentDetail,
  DeploymentView,
  ProjectView,
} from "../../operations/views.ts";
import type { CommandEvent } from "./command-routes.ts";
import { followStream, parseEvents, type FollowOptions } from "./follow-stream.ts";
import type { Problem } from "./problem.ts";

export interface ClientOptions {
  /** Address of the API, such as "http://127.0.0.1:7070". Default: that of the page. */
  readonly url?: string;
  readonly token?: string;
  /** The process that is meant. If another Slipway has its port by now, it refuses. */
  readonly pid?: number;
  readonly fetch?: typeof fetch;
}

/** Slipway has refused, or could not do it. The message has the reason. */
export class SlipwayError extends Error {
  override readonly name = "SlipwayError";
  readonly status: number;
  /** For programs: see docs/slipway/api.md. */
  readonly code: string;
  readonly hint: string | undefined;
  /** Last lines of the log that says more. */
  readonly lines: readonly string[];

  constructor({ detail, status, code, hint, lines = [] }: Omit<Problem, "title">) {
    super(detail);
    this.status = status;
    this.code = code;
    this.hint = hint;
    this.lines = lines;
  }
}

/** An environment by its name. */
export interface PlaceName {
  readonly project: string;
  /** Default: "production". */
  readonly environment?: string;
}

export interface DeploymentQuery {
  readonly project?: string;
  readonly environment?: string;
  readonly status?: readonly DeploymentStatus[];
  /** `createdAt` of the last one of the page before. */
  readonly before?: number;
  readonly limit?: number;
}

/** A packed source on its way from another machine. */
export interface UploadedSource {
  readonly upload: string;
  /** What the application calls itself. */
  readonly name: string;
  /** Where it comes from, for people. */
  readonly origin: string;
  /** The application's folder in the source. */
  readonly folder?: string;
}

/** `directory`: a folder of the machine that Slipway runs on. */
export type NewDeploymentRequest = ({ readonly directory: string } | UploadedSource | WantedImage) & {
  readonly project?: string;
  readonly environment?: string;
  /** Asking again with the same key gives the same deployment. */
  readonly key?: string;
};

export interface StatusAnswer {
  readonly apps: readonly {
    readonly app: string;
    readonly environment: string;
    readonly url: string;
    /** Left out if it has none. */
    readonly domains?: readonly DomainView[];
  }[];
}

interface Request {
  readonly query?: Readonly<Record<string, string | number | undefined>> | undefined;
  readonly body?: unknown;
  readonly key?: string | undefined;
}

export class SlipwayClient {
  readonly #options: ClientOptions;

  constructor(options: ClientOptions = {}) {
    this.#options = options;
  }

  /** What runs where, as `GET /status` has always told it. */
  status(): Promise<StatusAnswer> {
    return this.#ask("GET", "/status");
  }

  async projects(): Promise<readonly ProjectView[]> {
    return (await this.#ask<{ projects: ProjectView[] }>("GET", "/v1/projects")).projects;
  }

  /** Takes a project off the net, and deletes it after a time such as "72h", unless it is restored. */
  deleteProject(name: string, options: { readonly after?: string; readonly reason?: string } = {}) {
    return this.#ask<PlannedDeletion>("DELETE", path`/v1/projects/${name}`, { query: { ...options } });
  }

  /** Ends an environment other than production, and deletes everything of it. */
  removePreview(place: Required<PlaceName>): Promise<void> {
    return this.#ask("DELETE", pathOf(place));
  }

  restoreProject(name: string): Promise<void> {
    return this.#ask("POST", path`/v1/projects/${name}/restore`);
  }

  /** Newest first. */
  async deployments({ status, ...rest }: DeploymentQuery = {}): Promise<readonly DeploymentView[]> {
    const query = { ...rest, status: status?.join(",") };
    return (await this.#ask<{ deployments: DeploymentView[] }>("GET", "/v1/deployments", { query }))
      .deployments;
  }

  deployment(id: string): Promise<DeploymentDetail> {
    return this.#ask("GET", path`/v1/deployments/${id}`);
  }

  /** Begins a deployment. `follow` or `deployment` tell how it goes on. */
  deploy({ key, ...body }: NewDeploymentRequest): Promise<DeploymentDetail> {
    return this.#ask("POST", "/v1/deployments", { body, key });
  }

  /** Announces a packed source, which is then sent with `upload`. */
  createUpload(body: { readonly bytes: number; readonly sha256: string }): Promise<NewUpload> {
    return this.#ask("POST", "/v1/uploads", { body });
  }

  /** If the address is that of a bucket, whatever goes wrong there has the code "store_unavailable". */
  async upload({ url }: Pick<NewUpload, "url">, content: Blob): Promise<void> {
    const { fetch = globalThis.fetch } = this.#options;
    if (isOfBucket(url)) return putIntoBucket(fetch, url, content);
    const response = await fetch(url, { method: "PUT", body: content });
    if (!response.ok) throw await errorOf(response);
  }

  renewUpload(upload: string): Promise<NewUpload> {
    return this.#ask("POST", path`/v1/uploads/${upload}/address`);
  }

  completeUpload(upload: string): Promise<void> {
    return this.#ask("POST", path`/v1/uploads/${upload}/complete`);
  }

  cancel(deployment: string): Promise<void> {
    return this.#ask("POST", path`/v1/deployments/${deployment}/cancel`);
  }

  promote(deployment: string, body: { readonly reason?: string } = {}): Promise<Activation> {
    return this.#ask("POST", path`/v1/deployments/${deployment}/promote`, { body });
  }

  redeploy(
    deployment: string,
    { key, ...body }: { readonly environment?: string; readonly key?: string } = {},
  ): Promise<DeploymentDetail> {
    return this.#ask("POST", path`/v1/deployments/${deployment}/redeploy`, { body, key });
  }

  stopDeployment(deployment: string): Promise<void> {
    return this.#ask("POST", path`/v1/deployments/${deployment}/stop`);
  }

  wakeDeployment(deployment: string): Promise<Activation> {
    return this.#ask("POST", path`/v1/deployments/${deployment}/wake`);
  }

  /** Leads visitors back. `seen` is what the user saw live: if something else is by now, nothing changes. */
  rollBack(
    place: PlaceName,
    body: { readonly seen?: string; readonly to?: string; readonly reason?: string } = {},
  ): Promise<Activation> {
    return this.#ask("POST", `${pathOf(place)}/rollback`, { body });
  }

  stop(place: PlaceName): Promise<void> {
    return this.#ask("POST", `${pathOf(place)}/stop`);
  }

  wake(place: PlaceName): Promise<Activation> {
    return this.#ask("POST", `${pathOf(place)}/wake`);
  }

  /** Runs a command beside what is live. It is ended when the signal aborts, or the connection is lost: then no "ended" comes. */
  async *run(
    place: PlaceName,
    body: { readonly command: readonly string[]; readonly hasInput?: boolean },
    signal?: AbortSignal,
  ): AsyncGenerator<CommandEvent> {
    const response = await this.#send("POST", `${pathOf(place)}/commands`, { body }, {}, signal);
    if (response.body === null) return;
    for await (const { data } of parseEvents(response.body))
      if (data !== undefined) yield JSON.parse(data) as CommandEvent;
  }

  /** `data` is in Base64. False: the command does not read at the moment, and it has to be sent again. */
  async writeToCommand(
    id: string,
    body: { readonly data?: string; readonly isLast?: boolean },
  ): Promise<boolean> {
    return (await this.#ask<{ isTaken: boolean }>("POST", path`/v1/commands/${id}/input`, { body })).isTaken;
  }

  stopCommand(id: string): Promise<void> {
    return this.#ask("DELETE", path`/v1/commands/${id}`);
  }

  /** Ends the hold after a roll back. */
  unpin(place: PlaceName): Promise<void> {
    return this.#ask("POST", `${pathOf(place)}/unpin`);
  }

  /** Switches of visitors, newest first. */
  async history(place: PlaceName): Promise<readonly ActivationView[]> {
    return (await this.#ask<{ history: ActivationView[] }>("GET", `${pathOf(place)}/history`)).history;
  }

  async variables(place: PlaceName): Promise<readonly VariableView[]> {
    return (await this.#ask<{ variables: VariableView[] }>("GET", `${pathOf(place)}/variables`)).variables;
  }

  /** For the next deployment. A secret is never shown again; that is the default. */
  setVariable(
    place: PlaceName,
    name: string,
    body: { readonly value: string; readonly isSecret?: boolean },
  ): Promise<VariableChange> {
    return this.#ask("PUT", `${pathOf(place)}${path`/variables/${name}`}`, { body });
  }

  /** Takes the text of a `.env` file. */
  importVariables(
    place: PlaceName,
    body: { readonly file: string; readonly isSecret?: boolean },
  ): Promise<VariableChange> {
    return this.#ask("POST", `${pathOf(place)}/variables`, { body });
  }

  removeVariable(place: PlaceName, name: string): Promise<VariableChange> {
    return this.#ask("DELETE", `${pathOf(place)}${path`/variables/${name}`}`);
  }

  async domains(place: PlaceName): Promise<readonly DomainView[]> {
    return (await this.#ask<{ domains: DomainView[] }>("GET", `${pathOf(place)}/domains`)).domains;
  }

  addDomain(place: PlaceName, host: string): Promise<DomainView> {
    return this.#ask("PUT", `${pathOf(place)}${path`/domains/${host}`}`);
  }

  removeDomain(place: PlaceName, host: string): Promise<void> {
    return this.#ask("DELETE", `${pathOf(place)}${path`/domains/${host}`}`);
  }

  /** The newest lines of a log, or with `before` those before them. `source`: "build", a region, or "worker.NAME". */
  log(
    deployment: string,
    query: { readonly source?: string; readonly lines?: number; readonly before?: string } = {},
  ): Promise<LogView> {
    return this.#ask("GET", path`/v1/deployments/${deployment}/logs`, { query });
  }

  /** The newest lines of a log, and all that follow, until the signal aborts. */
  async *followLog(
    deployment: string,
    { source, lines, ...options }: FollowOptions & { readonly source?: string; readonly lines?: number } = {},
  ): AsyncGenerator<readonly string[]> {
    const query = { source, lines, follow: "true" };
    const open = (headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Response> =>
      this.#send("GET", path`/v1/deployments/${deployment}/logs`, { query }, headers, signal);
    for await (const event of followStream(open, options))
      yield (JSON.parse(event) as Pick<LogView, "lines">).lines;
  }

  async tokens(): Promise<readonly TokenView[]> {
    return (await this.#ask<{ tokens: TokenView[] }>("GET", "/v1/tokens")).tokens;
  }

  /** The token's text is in this answer, and never shown again. */
  createToken(body: {
    readonly name: string;
    readonly role: Role;
    readonly projects?: readonly string[];
  }): Promise<NewToken> {
    return this.#ask("POST", "/v1/tokens", { body });
  }

  removeToken(id: string): Promise<void> {
    return this.#ask("DELETE", path`/v1/tokens/${id}`);
  }

  /** Who is asking. Fails with status 401 where a token is needed. */
  whoAmI(): Promise<{ readonly actor: string; readonly role: Role; readonly projects?: readonly string[] }> {
    return this.#ask("GET", "/v1/session");
  }

  /** Keeps a browser signed in, with a cookie. */
  signIn(token: string): Promise<void> {
    return this.#ask("POST", "/v1/session", { body: { token } });
  }

  signOut(): Promise<void> {
    return this.#ask("DELETE", "/v1/session");
  }

  /** What people did, newest first. */
  async audit(
    query: { readonly before?: number; readonly limit?: number } = {},
  ): Promise<readonly DeedView[]> {
    return (await this.#ask<{ audit: DeedView[] }>("GET", "/v1/audit", { query })).audit;
  }

  /**
   * What happens, in order and without gaps. Connects again when the connection ends. Without `after`, only what is to come.
   */
  async *events(options: FollowOptions & { readonly after?: number } = {}): AsyncGenerator<EventView> {
    const { after, ...rest } = options;
    const open = (headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Response> =>
      this.#send("GET", "/v1/events", { query: { after } }, headers, signal);
    for await (const event of followStream(open, rest)) yield JSON.parse(event) as EventView;
  }

  /** Where visitors arrive, what runs in each region, and how much room is left. */
  machine(): Promise<MachineView> {
    return this.#ask("GET", "/v1/machine");
  }

  /** A backup, which arrives while it is made. The header X-Slipway-Bytes tells about how large it will be. */
  backup(): Promise<Response> {
    return this.#send("POST", "/v1/backups", {});
  }

  async #ask<Answer>(method: string, to: string, request: Request = {}): Promise<Answer> {
    const response = await this.#send(method, to, request);
    return (response.status === 204 ? undefined : await response.json()) as Answer;
  }

  async #send(
    method: string,
    to: string,
    { query = {}, body, key }: Request,
    headers: Readonly<Record<string, string>> = {},
    signal?: AbortSignal,
  ): Promise<Response> {
    const { url = "", token, pid, fetch = globalThis.fetch } = this.#options;
    const given = Object.entries(query).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, String(value)]],
    );
    const search = given.length === 0 ? "" : `?${new URLSearchParams(given).toString()}`;
    const response = await fetch(`${url}${to}${search}`, {
      method,
      headers: {
        ...headers,
        ...(body === undefined ? {} : { "Content-Type": "application/json" }),
        ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
        ...(pid === undefined ? {} : { "X-Slipway-Pid": String(pid) }),
        ...(key === undefined ? {} : { "Idempotency-Key": key }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(signal === undefined ? {} : { signal }),
    });
    if (response.ok) return response;
    throw await errorOf(response);
  }
}

function pathOf({ project, environment = PRODUCTION }: PlaceName): string {
  return path`/v1/projects/${project}/environments/${environment}`;
}

/** A path whose values stay one segment each, whatever characters they have. */
function path(texts: TemplateStringsArray, ...values: readonly string[]): string {
  return String.raw({ raw: texts }, ...values.map(encodeURIComponent));
}

export function isOfBucket(url: string): boolean {
  return /[?&]X-Amz-Signature=/.test(url);
}

/** No message has more of the address than its origin: the rest is a permission. */
async function putIntoBucket(send: typeof fetch, url: string, body: Blob): Promise<void> {
  const refused = (status: number, what: string): SlipwayError =>
    new SlipwayError({
      detail: `The store ${new URL(url).origin} ${what}.`,
      status,
      code: "store_unavailable",
      hint: "This machine has to reach it. See to the store, its bucket or Slipway's credentials, and deploy again.",
    });
  const response = await send(url, { method: "PUT", body }).catch((error: unknown) => {
    const cause = error instanceof Error && error.cause instanceof Error ? `: ${error.cause.message}` : "";
    throw refused(503, `cannot be reached${cause}`);
  });
  const code = /<Code>(\w+)<\/Code>/.exec(await response.text().catch(() => ""))?.[1];
  if (!response.ok)
    throw refused(response.status, `refuses the source: ${code ?? `status ${response.status}`}`);
}

async function errorOf(response: Response): Promise<SlipwayError> {
  const text = await response.text();
  const isOurs = response.headers.get("content-type")?.startsWith("application/problem+json") === true;
  if (isOurs) return new SlipwayError(JSON.parse(text) as Problem);
  const detail = `Something that is not Slipway answered with status ${response.status}.`;
  const hint = "Look at the address, and at proxies on the way.";
  return new SlipwayError({ detail, status: response.status, code: "unexpected_answer", hint });
}
