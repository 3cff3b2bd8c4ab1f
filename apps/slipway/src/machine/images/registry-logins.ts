import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk";
import { z } from "zod";

import { DOCKER_HUB, registryOf } from "../../model/image-name.ts";
import { RegistryUnavailableError, type RegistryCredentials } from "../../model/interfaces/images.ts";
import { jsonIn } from "./manifests.ts";

/** Docker keeps the login of its hub under this name. */
const HUB_KEY = "https://index.docker.io/v1/";
const HELPER_TIMEOUT_MS = 30_000;

const helperName = z.string().regex(/^[\w.-]*$/);
const login = z.object({ auth: z.string(), username: z.string(), password: z.string() }).partial();
const loginFile = z.object({
  auths: z.record(z.string(), login).default({}),
  credHelpers: z.record(z.string(), helperName).default({}),
  credsStore: helperName.default(""),
});
const helperAnswer = z.object({ Username: z.string(), Secret: z.string() });

type Environment = Readonly<Record<string, string | undefined>>;

/** Credentials for registries, in a file as `docker login` writes it. It is read at each use, because tokens expire. */
export class RegistryLogins {
  readonly file: string;
  readonly #environment: Environment;

  /** Without a file, Docker's own. */
  constructor(file: string | undefined, environment: Environment) {
    const folder = environment["DOCKER_CONFIG"] ?? join(environment["HOME"] ?? homedir(), ".docker");
    this.file = file ?? join(folder, "config.json");
    this.#environment = environment;
  }

  /** @throws TerminalError "registry_denied" if the file is not understood, and RegistryUnavailableError if its helper fails. */
  async of(registry: string): Promise<RegistryCredentials | undefined> {
    const { auths, credHelpers, credsStore } = await this.#read();
    const isIts = ([key]: readonly [string, unknown]): boolean => registryIn(key) === registry;
    const [key, entry] = Object.entries(auths).find(isIts) ?? [];
    const helper = Object.entries(credHelpers).find(isIts)?.[1];
    const server = registry === DOCKER_HUB ? HUB_KEY : registry;
    if (helper !== undefined && helper !== "") return this.#ask(helper, server);
    if (key === undefined) return undefined;
    const { auth = "", username = "", password = "" } = entry ?? {};
    const [name = "", ...rest] = Buffer.from(auth, "base64").toString().split(":");
    if (name !== "") return { username: name, password: rest.join(":") };
    if (username !== "") return { username, password };
    return credsStore === "" ? undefined : this.#ask(credsStore, key);
  }

  async #read(): Promise<z.infer<typeof loginFile>> {
    const bytes = await readFile(this.file).catch(({ code }: NodeJS.ErrnoException) =>
      Buffer.from(code === "ENOENT" ? "{}" : ""),
    );
    const { data } = loginFile.safeParse(jsonIn(bytes));
    if (data !== undefined) return data;
    throw new TerminalError(`${this.file} cannot be read, or is not as docker login writes it.`, {
      code: "registry_denied",
      status: 422,
    });
  }

  /** No message has what the helper prints. */
  #ask(helper: string, server: string): Promise<RegistryCredentials | undefined> {
    const program = `docker-credential-${helper}`;
    return new Promise((resolve, reject) => {
      const options = { env: this.#environment, timeout: HELPER_TIMEOUT_MS };
      const child = execFile(program, ["get"], options, (error, output) => {
        const { data } = helperAnswer.safeParse(jsonIn(Buffer.from(output)));
        if (data !== undefined) resolve({ username: data.Username, password: data.Secret });
        else if (output.includes("credentials not found")) resolve(undefined);
        else {
          const why =
            error?.code === "ENOENT" ? "is not on Slipway's PATH" : `has given no credentials for ${server}`;
          reject(new RegistryUnavailableError(`${program}, which ${this.file} names, ${why}.`));
        }
      });
      child.stdin?.on("error", () => undefined).end(server);
    });
  }
}

/** Older versions of Docker wrote addresses. */
function registryIn(key: string): string {
  return registryOf(/^https?:\/\/([^/]*)/.exec(key)?.[1] ?? key);
}
