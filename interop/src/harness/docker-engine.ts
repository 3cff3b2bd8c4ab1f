/**
 * A stand-in for Docker Engine on machines without Docker. It implements the part of the HTTP API that the Testcontainers
 * libraries need to run our image. Each container is a process. Any other request is rejected, which fails the test.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

import { ContainerProcess, type ContainerRequest } from "./container.ts";
import type { Image } from "./image.ts";

type Answer = { readonly status: number; readonly body?: unknown };
type Route = readonly [
  method: string,
  path: RegExp,
  answer: (name: string, req: IncomingMessage) => Promise<Answer> | Answer,
];
type Created = { readonly image: Image; readonly request: ContainerRequest; process?: ContainerProcess };

const API_VERSION = "1.44";
const DONE: Answer = { status: 204 };

export class DockerEngine {
  readonly #server: Server;
  readonly #images: ReadonlyMap<string, Image>;
  readonly #containers = new Map<string, Created>();
  #output = "";

  readonly #routes: readonly Route[] = [
    ["GET", /^\/info$/, () => ({ status: 200, body: { OSType: "linux", OperatingSystem: "stand-in" } })],
    ["GET", /^\/version$/, () => ({ status: 200, body: { ApiVersion: API_VERSION, MinAPIVersion: "1.24" } })],
    ["GET", /^\/images\/(.+)\/json$/, (name) => this.#inspectImage(name)],
    ["GET", /^\/containers\/json$/, () => this.#list()],
    ["POST", /^\/containers\/create$/, (_, req) => this.#create(req)],
    ["POST", /^\/containers\/(\w+)\/start$/, (id) => this.#start(id)],
    ["GET", /^\/containers\/(\w+)\/json$/, (id) => this.#inspect(id)],
    ["POST", /^\/containers\/(\w+)\/stop$/, (id) => this.#stop(id)],
    // Keep the container's entry so that its output stays available.
    ["DELETE", /^\/containers\/(\w+)$/, (id) => this.#stop(id)],
  ];

  private constructor(images: ReadonlyMap<string, Image>) {
    this.#images = images;
    this.#server = createServer((req, res) => {
      void this.#answer(req).then(({ status, body }) => {
        res.writeHead(status, { "content-type": "application/json" });
        res.end(body === undefined ? undefined : JSON.stringify(body));
      });
    });
  }

  /** Starts the engine with the given images, keyed by name. */
  static async start(images: ReadonlyMap<string, Image>): Promise<DockerEngine> {
    const engine = new DockerEngine(images);
    engine.#server.listen(0, "127.0.0.1");
    await once(engine.#server, "listening");
    return engine;
  }

  /** The value for the `DOCKER_HOST` environment variable. */
  get address(): string {
    return `tcp://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The rejected requests and the tail of each container's output. */
  get output(): string {
    const printed = [...this.#containers.values()].map(({ process }) => process?.output ?? "");
    return [this.#output, ...printed].join("\n");
  }

  async close(): Promise<void> {
    for (const id of this.#containers.keys()) await this.#stop(id);
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #answer(req: IncomingMessage): Promise<Answer> {
    const path = decodeURIComponent((req.url ?? "").replace(/\?.*/, "").replace(/^\/v1\.\d+/, ""));
    for (const [method, pattern, answer] of this.#routes) {
      const match = method === req.method ? pattern.exec(path) : null;
      if (match !== null) return answer(match[1] ?? "", req);
    }
    this.#output += `not implemented by the Docker stand-in: ${req.method} ${path}\n`;
    return {
      status: 501,
      body: { message: `${req.method} ${path} is not implemented by the Docker stand-in` },
    };
  }

  #inspectImage(name: string): Answer {
    return this.#images.has(name) ? { status: 200, body: { Id: name } } : noSuch("image", name);
  }

  async #create(req: IncomingMessage): Promise<Answer> {
    const request = (await json(req)) as ContainerRequest & { readonly Image: string };
    const image = this.#images.get(request.Image);
    if (image === undefined) return noSuch("image", request.Image);
    const id = randomBytes(32).toString("hex");
    this.#containers.set(id, { image, request });
    return { status: 201, body: { Id: id, Warnings: [] } };
  }

  async #start(id: string): Promise<Answer> {
    const created = this.#containers.get(id);
    if (created === undefined) return noSuch("container", id);
    created.process = await ContainerProcess.start(created.image, created.request);
    return DONE;
  }

  /** Lists the running containers. */
  #list(): Answer {
    const running = [...this.#containers].filter(([, { process }]) => process?.isRunning ?? false);
    const body = running.map(([id, { request }]) => ({
      Id: id,
      State: "running",
      Labels: request.Labels ?? {},
    }));
    return { status: 200, body };
  }

  #inspect(id: string): Answer {
    const created = this.#containers.get(id);
    if (created === undefined) return noSuch("container", id);
    const { request, process } = created;
    const isRunning = process?.isRunning ?? false;
    const ports = Object.entries(process?.ports ?? {});
    const published = ports.map(([port, own]) => [port, [{ HostIp: "0.0.0.0", HostPort: String(own) }]]);
    const body = {
      Id: id,
      Name: `/${id}`,
      Config: { Hostname: id, Labels: request.Labels ?? {} },
      HostConfig: request.HostConfig ?? {},
      State: { Status: isRunning ? "running" : "exited", Running: isRunning },
      NetworkSettings: { Ports: Object.fromEntries(published) as object, Networks: {} },
    };
    return { status: 200, body };
  }

  async #stop(id: string): Promise<Answer> {
    const created = this.#containers.get(id);
    if (created === undefined) return noSuch("container", id);
    await created.process?.stop();
    return DONE;
  }
}

function noSuch(what: string, name: string): Answer {
  return { status: 404, body: { message: `No such ${what}: ${name}` } };
}
