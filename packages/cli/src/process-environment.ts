/** Defines the process resources that a command may use, so that tests can replace them. */
import { cwd } from "node:process";

export type CliOutputStream = {
  /** `done` is called when the reader can accept more data. */
  write(text: string | Uint8Array, done?: (error?: Error | null) => void): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
};

export type CliInputStream = NodeJS.ReadableStream & {
  readonly isTTY?: boolean;
  readonly readableEnded?: boolean;
};

export type CliEnv = {
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly stdin: CliInputStream;
  readonly stdout: CliOutputStream;
  readonly stderr: CliOutputStream;
  readonly directory: string;
  /** Replaces the `fetch` of the client with which commands reach the ingress and the admin API. */
  readonly fetch?: typeof fetch;
  /** Milliseconds since the Unix epoch. */
  now(): number;
};

export function processCliEnvironment(): CliEnv {
  return {
    variables: process.env,
    get stdin() {
      return process.stdin;
    },
    stdout: process.stdout,
    stderr: process.stderr,
    directory: cwd(),
    now: () => Date.now(),
  };
}

/** Returns true if the address belongs to the server that the variables configure, or is the default address. */
export function isConfiguredAdminUrl(adminUrl: string | undefined, variables: CliEnv["variables"]): boolean {
  if (adminUrl === undefined) return true;
  const { hostname = "", port } = URL.parse(adminUrl) ?? {};
  // Another local port may be a tunnel to another server.
  const ownPort = variables["HOLDFAST_ADMIN_PORT"]?.trim() || "9070";
  return ["localhost", "127.0.0.1", "[::1]"].includes(hostname) && port === ownPort;
}
