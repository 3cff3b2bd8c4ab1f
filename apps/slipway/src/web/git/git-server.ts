import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";

import { toDnsLabel } from "../../model/dns-label.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { outOfScopeMessage, type ProjectScope } from "../../model/token-scope.ts";
import { PackError } from "../../sources/git-repositories.ts";
import { NoGitError } from "../../sources/run-git.ts";
import { encodeGitSideBand, GitSideBand, GIT_FLUSH_PACKET, encodeGitPacket } from "./pkt-line.ts";
import {
  readGitPushRequest,
  encodeGitRefAdvertisement,
  encodeGitPushReport,
  type GitReceivePackRequest,
  type GitRef,
} from "./push-protocol.ts";

const SERVICE = "git-receive-pack";
/** The keep-alive interval. Proxies close idle connections. */
const KEEP_ALIVE_MS = 15_000;

export interface GitPushHandler {
  /** Returns the refs to advertise to a client before it pushes. */
  refs(project: string): Promise<readonly GitRef[]>;
  /**
   * Deploys or removes the pushed branches. Resolves when that has finished, with the reason for each rejected ref.
   *
   * @throws PackError if the objects cannot be accepted.
   */
  accept(pushed: ReceivedGitPush): Promise<ReadonlyMap<string, string>>;
}

export interface ReceivedGitPush extends GitReceivePackRequest {
  readonly project: string;
  readonly actor: string;
  readonly scope: ProjectScope;
  /** Sends a progress message to the pushing client. */
  readonly say: (text: string) => void;
}

export interface GitServerOptions {
  readonly target: GitPushHandler;
  readonly onWarning: (message: string) => void;
}

/**
 * Handles `git push` over HTTP. The status report is sent after the deployment has finished, so a failed deployment fails
 * the push.
 */
export class GitServer {
  readonly #options: GitServerOptions;

  constructor(options: GitServerOptions) {
    this.#options = options;
  }

  /** Handles requests under /git/. The caller must have authenticated the request. */
  async answer(request: Request, actor: string, scope: ProjectScope): Promise<Response> {
    if (isFromPage(request))
      return new Response("This endpoint does not accept requests from web pages.\n", { status: 403 });
    const { pathname, searchParams } = new URL(request.url);
    const [, project = "", action = ""] = /^\/git\/([^/]+?)(?:\.git)?\/(.+)$/.exec(pathname) ?? [];
    // Git shows a plain-text response to the user.
    if (scope !== undefined && !scope.includes(project))
      return new Response(`${outOfScopeMessage(scope, project)}\n`, { status: 403 });
    if (request.method === "GET" && action === "info/refs") {
      const service = searchParams.get("service") ?? "";
      return send(
        `application/x-${service === "" ? SERVICE : service}-advertisement`,
        await this.#advertiseRefs(project, service),
      );
    }
    if (request.method === "POST" && action === SERVICE && isName(project)) {
      let requested: GitReceivePackRequest;
      try {
        requested = await readGitPushRequest(readBody(request));
      } catch (error) {
        return new Response(`${errorSummary(error)}\n`, { status: 400 });
      }
      return send(`application/x-${SERVICE}-result`, this.#receive({ ...requested, project, actor, scope }));
    }
    return new Response("This endpoint supports only git push.\n", { status: 404 });
  }

  async #advertiseRefs(project: string, service: string): Promise<Uint8Array> {
    const start = [encodeGitPacket(`# service=${service}\n`), GIT_FLUSH_PACKET];
    // Report errors in an ERR packet, because Git shows ERR packets to the user and hides other error responses.
    const reject = (reason: string): Buffer => Buffer.concat([...start, encodeGitPacket(`ERR ${reason}\n`)]);
    if (service !== SERVICE)
      return reject("Slipway supports only git push. Clone or fetch from your original repository.");
    if (!isName(project))
      return reject(`"${project}" is not a valid project name. Use "${toDnsLabel(project)}".`);
    try {
      return Buffer.concat([...start, encodeGitRefAdvertisement(await this.#options.target.refs(project))]);
    } catch (error) {
      if (error instanceof NoGitError) return reject(error.message);
      throw error;
    }
  }

  #receive(requested: Omit<ReceivedGitPush, "say">): ReadableStream<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    // The client may disconnect. The push is deployed anyway.
    const write = (bytes: Uint8Array): void => void writer.write(bytes).catch(() => undefined);
    // A client without side-band support receives only the report.
    const hasBands = requested.capabilities.includes("side-band-64k");
    const say = (text: string): void => {
      if (hasBands) write(encodeGitSideBand(GitSideBand.progress, text));
    };
    const keepAlive = setInterval(() => say(""), KEEP_ALIVE_MS);
    void this.#report({ ...requested, say }).then((report) => {
      clearInterval(keepAlive);
      if (requested.capabilities.includes("report-status"))
        write(hasBands ? encodeGitSideBand(GitSideBand.result, report) : report);
      if (hasBands) write(GIT_FLUSH_PACKET);
      return writer.close().catch(() => undefined);
    });
    return readable;
  }

  /** Processes a push and returns the status report. Never rejects. */
  async #report(pushed: ReceivedGitPush): Promise<Buffer> {
    const { project, updates } = pushed;
    const rejectAll = (unpack: string, reason: string): Buffer =>
      encodeGitPushReport(unpack, updates, new Map(updates.map(({ name }) => [name, reason])));
    try {
      // Before a large push, Git sends an empty one to check its authorization.
      const rejections = updates.length === 0 ? new Map() : await this.#options.target.accept(pushed);
      return encodeGitPushReport("ok", updates, rejections);
    } catch (error) {
      if (error instanceof PackError) return rejectAll(error.message, "the pushed objects were rejected");
      this.#options.onWarning(`A push to ${project} failed: ${String(error)}`);
      return rejectAll("ok", "internal error; see the Slipway server log");
    }
  }
}

function readBody({ body, headers }: Request): AsyncIterable<Uint8Array> {
  const bytes = Readable.from(body ?? []);
  // The consumer of the returned stream receives any error.
  return headers.get("content-encoding") === "gzip"
    ? pipeline(bytes, createGunzip(), () => undefined)
    : bytes;
}

/**
 * Returns true if the request may come from a web page. A page in the user's browser can reach this machine, but it cannot
 * hide its origin. It also cannot send Git's content type without a CORS preflight, which is never granted.
 */
function isFromPage({ method, headers }: Request): boolean {
  const isGits = method !== "POST" || headers.get("content-type") === `application/x-${SERVICE}-request`;
  return !isGits || headers.has("origin") || headers.has("sec-fetch-site");
}

/** Returns true for a valid project name, which is also safe as a directory name. */
function isName(project: string): boolean {
  return toDnsLabel(project) === project;
}

function send(type: string, body: Uint8Array | ReadableStream<Uint8Array>): Response {
  return new Response(body as BodyInit, {
    headers: { "Content-Type": type, "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff" },
  });
}
