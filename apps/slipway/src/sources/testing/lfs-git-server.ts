/** A loopback server with any number of Git repositories, each with its own Git LFS objects. */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";

import { TemporaryDirectory } from "@holdfast/testkit";

import { BareRepository, GIT_ENVIRONMENT } from "../../git-hosts/testing/bare-repository.ts";

export const LFS_ATTRIBUTES = "*.jpg filter=lfs diff=lfs merge=lfs -text\n";

/** A string is a regular file. The content of mode 160000 is the ID of a submodule's commit. */
export type TreeFiles = Readonly<
  Record<string, string | { readonly mode: string; readonly content: string }>
>;

export class LfsGitServer implements Disposable {
  readonly requests: { readonly path: string; readonly headers: IncomingMessage["headers"] }[] = [];
  /** Returns true if it has taken over the response. */
  intercept: (path: string, response: ServerResponse) => boolean = () => false;
  /** Changes the download action of a batch response. By default, the action repeats the request's credentials, as Gitea does. */
  action: (action: { href: string; header: object }) => object = (action) => action;
  readonly #authorization: string | undefined;
  readonly #directory = new TemporaryDirectory();
  readonly #server = createServer((request, response) => void this.#respond(request, response));
  readonly #repositories = new Map<string, BareRepository>();
  /** By repository name and object ID. */
  readonly #objects = new Map<string, string>();

  private constructor(authorization: string | undefined) {
    this.#authorization = authorization;
  }

  /** Without `authorization`, the repositories are public. */
  static async start(authorization?: string): Promise<LfsGitServer> {
    const server = new LfsGitServer(authorization);
    await once(server.#server.listen(0, "127.0.0.1"), "listening");
    return server;
  }

  url(name: string): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/team/${name}`;
  }

  repository(name: string): BareRepository {
    const repository =
      this.#repositories.get(name) ?? new BareRepository(join(this.#directory.path, `${name}.git`));
    this.#repositories.set(name, repository);
    return repository;
  }

  /** Replaces the main branch with a commit that has only these files. */
  commit(name: string, files: TreeFiles): string {
    const entries = Object.entries(files).map(([path, file]) => {
      const { mode, content } = typeof file === "string" ? { mode: "100644", content: file } : file;
      return mode === "160000"
        ? `M ${mode} ${content} ${path}`
        : `M ${mode} inline ${path}\ndata ${Buffer.byteLength(content)}\n${content}`;
    });
    const header = "commit refs/heads/main\nmark :1\ncommitter Ada <ada@example.com> 1 +0000\ndata 0";
    const input = [header, ...entries, "\nget-mark :1\n"].join("\n");
    return this.repository(name).git(["fast-import", "--quiet", "--force"], input);
  }

  /** Stores an object, and returns its pointer. */
  store(name: string, content: string): string {
    this.#objects.set(`${name}/${sha256(content)}`, content);
    return lfsPointer(content);
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
    this.#directory[Symbol.dispose]();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const body = await buffer(request);
    const { url = "", headers } = request;
    const [path = "", query = ""] = url.split("?");
    this.requests.push({ path, headers });
    if (this.intercept(path, response)) return undefined;
    if (this.#authorization !== undefined && headers.authorization !== this.#authorization)
      return response.writeHead(401).end();
    const [, name = "", oid] = /^\/team\/([^/.]+)(?:\.git\/info\/lfs)?(?:\/objects\/(\w+))?/.exec(path) ?? [];
    if (oid === "batch") return response.end(JSON.stringify(this.#batch(name, body, headers.authorization)));
    if (oid !== undefined) return response.end(this.#objects.get(`${name}/${oid}`));
    const env = {
      ...GIT_ENVIRONMENT,
      GIT_PROJECT_ROOT: this.#directory.path,
      GIT_HTTP_EXPORT_ALL: "1",
      GIT_PROTOCOL: String(headers["git-protocol"]),
      PATH_INFO: path.slice("/team".length),
      QUERY_STRING: query,
      REQUEST_METHOD: request.method,
      CONTENT_TYPE: headers["content-type"],
    };
    const { stdout } = spawnSync("git", ["http-backend"], { env, input: body });
    const end = stdout.indexOf("\r\n\r\n");
    const lines = String(stdout.subarray(0, end)).split("\r\n");
    const { Status = "200", ...rest } = Object.fromEntries(
      lines.map((line) => line.split(": ") as [string, string]),
    );
    return response.writeHead(Number(Status.split(" ")[0]), rest).end(stdout.subarray(end + 4));
  }

  #batch(name: string, body: Buffer, authorization: string | undefined): object {
    const { objects } = JSON.parse(String(body)) as { objects: { oid: string }[] };
    const entries = objects.map((object) => {
      if (!this.#objects.has(`${name}/${object.oid}`)) return { ...object, error: { code: 404 } };
      const href = `${this.url(name)}.git/info/lfs/objects/${object.oid}`;
      return {
        ...object,
        actions: { download: this.action({ href, header: { Authorization: authorization } }) },
      };
    });
    return { objects: entries };
  }
}

export function lfsPointer(content: string, size = Buffer.byteLength(content)): string {
  return `version https://git-lfs.github.com/spec/v1\noid sha256:${sha256(content)}\nsize ${size}\n`;
}

/** Returns the files that declare submodules. Each entry is a URL and a commit. */
export function submodules(byPath: Readonly<Record<string, readonly [string, string]>>): TreeFiles {
  const entries = Object.entries(byPath);
  const sections = entries.map(
    ([path, [url]], index) => `[submodule "m.${index}"]\npath = ${path}\nurl = ${url}\n`,
  );
  const links = entries.map(([path, [, content]]) => [path, { mode: "160000", content }] as const);
  return { ".gitmodules": sections.join(""), ...Object.fromEntries(links) };
}

function sha256(content: string): string {
  return createHash("sha256").update(content).digest("hex");
}
