import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";

import type { Repositories } from "../../machine/repositories.ts";
import { endOf, NoGitError, startGit } from "../../machine/run-git.ts";
import { hostLabel } from "../../model/host-label.ts";
import { banded, Band, FLUSH, packet, readPackets } from "./packets.ts";
import { readReport, writeReport, type PushedRef } from "./push-report.ts";

const SERVICE = "git-receive-pack";
/** Proxies end connections on which nothing is said. */
const SIGN_OF_LIFE_MS = 15_000;

/** What becomes of what was pushed. */
export interface PushTarget {
  /** Before a push: forgets branches that have to be deployed again when they are pushed again. */
  prepare(project: string): Promise<void>;
  /** Deploys or removes what was pushed, and says how it goes on. Resolves with the reason why not, or undefined. */
  accept(pushed: Pushed, say: (text: string) => void): Promise<string | undefined>;
}

export interface Pushed {
  readonly project: string;
  readonly branch: string;
  readonly actor: string;
}

export interface GitServerOptions {
  readonly repositories: Repositories;
  readonly target: PushTarget;
  readonly onWarning: (message: string) => void;
}

/**
 * Takes what `git push` sends over HTTP, and lets Git itself receive it. Git's report is kept back until the deployment has ended, so
 * that a push whose deployment fails is a push that fails.
 */
export class GitServer {
  readonly #options: GitServerOptions;

  constructor(options: GitServerOptions) {
    this.#options = options;
  }

  /** Answers requests below /git/. The caller has checked who it is. */
  async answer(request: Request, actor: string): Promise<Response> {
    if (isFromPage(request)) return new Response("This address is not for web pages.\n", { status: 403 });
    const { pathname, searchParams } = new URL(request.url);
    const [, project = "", action = ""] = /^\/git\/([^/]+?)(?:\.git)?\/(.+)$/.exec(pathname) ?? [];
    if (request.method === "GET" && action === "info/refs") {
      const service = searchParams.get("service") ?? "";
      return send(
        `application/x-${service === "" ? SERVICE : service}-advertisement`,
        await this.#greet(project, service),
      );
    }
    if (request.method === "POST" && action === SERVICE && isName(project)) {
      return send(`application/x-${SERVICE}-result`, this.#receive(project, actor, request));
    }
    return new Response("This address is for git push.\n", { status: 404 });
  }

  /** Says which commits are there. */
  async #greet(project: string, service: string): Promise<Uint8Array> {
    const start = [packet(`# service=${service}\n`), FLUSH];
    // Git shows such a text to its user, and no other answer.
    const refuse = (reason: string): Buffer => Buffer.concat([...start, packet(`ERR ${reason}\n`)]);
    if (service !== SERVICE)
      return refuse("Slipway takes what is pushed, and gives nothing back. Clone it from elsewhere.");
    if (!isName(project)) return refuse(`"${project}" is no name of a project: use "${hostLabel(project)}".`);
    try {
      const path = await this.#options.repositories.open(project);
      await this.#options.target.prepare(project);
      const git = startGit(["receive-pack", "--stateless-rpc", "--http-backend-info-refs", path]);
      git.stdin.end();
      const [refs] = await Promise.all([git.stdout.toArray() as Promise<Buffer[]>, endOf(git)]);
      return Buffer.concat([...start, ...refs]);
    } catch (error) {
      if (error instanceof NoGitError) return refuse(error.message);
      throw error;
    }
  }

  #receive(project: string, actor: string, request: Request): ReadableStream<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    // Whoever pushes may go away. What was pushed is deployed all the same.
    const write = (bytes: Uint8Array): void => void writer.write(bytes).catch(() => undefined);
    this.#receiveInto(project, actor, request, write)
      .catch((error: unknown) => {
        this.#options.onWarning(`A push to ${project} failed: ${String(error)}`);
        write(banded(Band.fatal, "Slipway could not take it. Its log says why.\n"));
        write(FLUSH);
      })
      .finally(() => void writer.close().catch(() => undefined));
    return readable;
  }

  async #receiveInto(
    project: string,
    actor: string,
    request: Request,
    write: (bytes: Uint8Array) => void,
  ): Promise<void> {
    const git = startGit(["receive-pack", "--stateless-rpc", this.#options.repositories.pathOf(project)]);
    const ended = endOf(git);
    git.stderr.resume();
    const body = Readable.fromWeb(request.body as Parameters<typeof Readable.fromWeb>[0]);
    const isPacked = request.headers.get("content-encoding") === "gzip";
    const sent = isPacked ? pipeline(body, createGunzip(), git.stdin) : pipeline(body, git.stdin);
    // Git may have refused it before it had read everything.
    sent.catch(() => undefined);

    const results: Buffer[] = [];
    for await (const content of readPackets(git.stdout)) {
      if (content === undefined) continue;
      if (content[0] === Band.result) results.push(content.subarray(1));
      else write(packet(content));
    }
    await ended;
    if (results.length === 0) return write(FLUSH);
    const lines: string[] = [];
    for await (const line of readPackets(Readable.from([Buffer.concat(results)])))
      if (line !== undefined) lines.push(line.toString("utf8"));
    const report = readReport(lines);
    const refs = await this.#acceptAll(project, actor, report.refs, write);
    write(banded(Band.result, writeReport({ ...report, refs })));
    write(FLUSH);
  }

  async #acceptAll(
    project: string,
    actor: string,
    refs: readonly PushedRef[],
    write: (bytes: Uint8Array) => void,
  ): Promise<readonly PushedRef[]> {
    const say = (text: string): void => write(banded(Band.progress, text));
    const signs = setInterval(() => write(banded(Band.progress, "")), SIGN_OF_LIFE_MS);
    try {
      return await Promise.all(
        refs.map(async (ref) => {
          if (ref.refusal !== undefined) return ref;
          const [, branch] = /^refs\/heads\/(.+)$/.exec(ref.name) ?? [];
          if (branch === undefined) {
            say(`${ref.name} is stored. Only branches are deployed.\n`);
            return ref;
          }
          const refusal = await this.#options.target.accept({ project, branch, actor }, say);
          return refusal === undefined ? ref : { ...ref, refusal };
        }),
      );
    } finally {
      clearInterval(signs);
    }
  }
}

/**
 * A foreign page in the user's browser can reach this machine, too. It can neither hide what it is, nor send Git's type of content
 * without being asked for its permission, which it does not have.
 */
function isFromPage({ method, headers }: Request): boolean {
  const isGits = method !== "POST" || headers.get("content-type") === `application/x-${SERVICE}-request`;
  return !isGits || headers.has("origin") || headers.has("sec-fetch-site");
}

/** Only such names are names of projects, and of folders. */
function isName(project: string): boolean {
  return hostLabel(project) === project;
}

function send(type: string, body: Uint8Array | ReadableStream<Uint8Array>): Response {
  return new Response(body as BodyInit, {
    headers: { "Content-Type": type, "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff" },
  });
}
