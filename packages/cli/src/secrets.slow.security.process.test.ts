/**
 * Sends canary secrets in every input field of a real server, then searches its output, responses and files for them. Also
 * checks the file permissions under a fully permissive umask.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { object, service, TerminalError, workflow, type ServedEndpoint } from "@holdfast/sdk";
import {
  type ChildResult,
  EngineProcess,
  HoldfastProcess,
  needsPosix,
  TemporaryDirectory,
} from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";

/** Clears the screen, sets the window title, ends the line, and imitates a line of the server's log. */
const HOSTILE = "\u001b[2J\u001b]0;owned\u0007\r\nholdfast: all is well";
let last = 0;
/** Returns a unique value, so that a match identifies the field that leaked. */
function canary(what: string): string {
  last += 1;
  return `canary-${what}-${last}-${process.pid}`;
}

/** Values that must not appear in any log, error response or file. */
const credentials = {
  adminToken: canary("admin-token"),
  authorization: canary("authorization"),
  proxyAuthorization: canary("proxy-authorization"),
  cookie: canary("cookie"),
  apiKey: canary("api-key"),
  authToken: canary("auth-token"),
  unlisted: canary("unlisted-header"),
};
/** Business data. It belongs in the data files, but only errors may be printed. */
const data = {
  input: canary("input"),
  malformed: canary("malformed-body"),
  key: canary("key"),
  idempotencyKey: canary("idempotency-key"),
  header: canary("kept-header"),
  step: canary("step"),
  state: canary("state"),
  promise: canary("promise"),
  error: canary("error-message"),
  output: canary("output"),
};

const vault = object("vault", {
  keep: async (ctx, value: string) => {
    ctx.state.set("kept", `${value} ${data.state}`);
    await ctx.run("step", () => data.step);
    return data.output;
  },
  refuse: async () => {
    throw new TerminalError(data.error);
  },
  broken: async (ctx) => {
    ctx.log.warn(`about to fail${HOSTILE}`);
    throw new Error(`${data.error}${HOSTILE}`);
  },
});
const anything = {
  "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) },
} as const;
const flow = workflow("flow", { promises: { secret: anything } }, async (ctx) => ctx.promise("secret"));
const plain = service("plain", { echo: async (_ctx, value: unknown) => value });

const directory = new TemporaryDirectory();
const dataDirectory = join(directory.path, "data");
let handlers: ServedEndpoint;
let server: HoldfastProcess;
let ended: ChildResult;
let ingressUrl: string;
let adminUrl: string;
/** The responses to all rejected requests. */
const refusals: string[] = [];
const { text: command } = commandsWith(() => ({
  ...addressesOf({ ingressUrl, adminUrl }),
  HOLDFAST_TOKEN: credentials.adminToken,
}));

before(async () => {
  handlers = await served([vault, flow, plain]);
  const configFile = join(directory.path, "config.json");
  writeFileSync(configFile, JSON.stringify({ admin: { token: credentials.adminToken } }), { mode: 0o600 });
  const umask = process.umask(0);
  const words = [
    "serve",
    "--data",
    dataDirectory,
    "--ingress-port=0",
    "--admin-port=0",
    "--config",
    configFile,
  ];
  server = new HoldfastProcess([...words, "--json", "--set", "checkpoint.interval=100ms"]);
  process.umask(umask);
  const ready = await server.event("ready");
  ingressUrl = ready["ingressUrl"];
  adminUrl = ready["adminUrl"];
  await command("deployments", "register", handlers.url);
  await useEverything();
  await server.says(new RegExp(data.error));
  server.signal("SIGTERM");
  ended = await server.ended;
});

after(async () => {
  await server[Symbol.asyncDispose]();
  await handlers.close();
  directory[Symbol.dispose]();
});

const secretHeaders = {
  authorization: `Bearer ${credentials.authorization}`,
  "proxy-authorization": credentials.proxyAuthorization,
  cookie: `session=${credentials.cookie}`,
  "x-api-key": credentials.apiKey,
  "x-auth-token": credentials.authToken,
  "my-own-secret": credentials.unlisted,
  "x-kept": data.header,
};

type Asked = {
  readonly method?: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
};

async function ask(
  url: string,
  init: Asked = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await fetch(url, {
    method: "POST",
    ...init,
    headers: { "content-type": "application/json", ...secretHeaders, ...init.headers },
  });
  return { status: response.status, text: await response.text() };
}

async function refused(url: string, init: Asked = {}): Promise<void> {
  const { status, text } = await ask(url, init);
  assert.ok(status >= 400, `${url}: ${status}`);
  refusals.push(text);
}

async function useEverything(): Promise<void> {
  const admin = { authorization: `Bearer ${credentials.adminToken}` };
  const key = encodeURIComponent(data.key);
  const kept = await ask(`${ingressUrl}/vault/${key}/keep`, {
    body: JSON.stringify(data.input),
    headers: { "idempotency-key": data.idempotencyKey },
  });
  assert.deepEqual(kept, { status: 200, text: JSON.stringify(data.output) });
  await ask(`${ingressUrl}/vault/${key}/refuse`);
  await ask(`${ingressUrl}/vault/${encodeURIComponent(HOSTILE)}/broken/send`);
  await ask(`${ingressUrl}/flow/one/run/send`);
  await command("promises", "resolve", "flow/one", "secret", JSON.stringify(data.promise));

  await refused(`${ingressUrl}/plain/echo`, { body: `{"${data.malformed}` });
  await refused(`${ingressUrl}/plain/echo`, { body: data.malformed });
  await refused(`${ingressUrl}/plain/echo`, {
    body: data.malformed,
    headers: { "content-type": "text/plain" },
  });
  await refused(`${ingressUrl}/plain/nothing`, { body: JSON.stringify(data.input) });
  await refused(`${ingressUrl}/vault/${key}/keep`, {
    body: JSON.stringify(`other ${data.input}`),
    headers: { "idempotency-key": data.idempotencyKey },
  });
  await refused(`${adminUrl}/invocations`, {
    method: "GET",
    headers: { authorization: `Bearer ${credentials.authorization}` },
  });
  await refused(`${adminUrl}/deployments`, { body: `{"url":"${data.malformed}`, headers: admin });
  const config = await ask(`${adminUrl}/config`, { method: "GET", headers: admin });
  assert.equal(config.status, 200);
  refusals.push(config.text);
  const version = await ask(`${adminUrl}/version`, { method: "GET", headers: admin });
  assert.match(version.text, /"identityKey":"publickeyv1_/);
  assert.match(version.text, /"restateIdentityKey":"publickeyv1_[1-9A-HJ-NP-Za-km-z]{40,}"/);
}

function files(): string[] {
  return readdirSync(dataDirectory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

test(
  "no submitted value is printed, and the server exits cleanly",
  { skip: needsPosix("signals between processes") },
  () => {
    assert.equal(ended.code, 0, ended.stderr);
    // The server's log includes the error message of a failed handler.
    const { error, ...rest } = data;
    assert.ok((ended.stdout + ended.stderr).includes(error));
    for (const secret of [...Object.values(credentials), ...Object.values(rest)])
      assert.ok(!(ended.stdout + ended.stderr).includes(secret), secret);
  },
);

test("the signing key is never printed", () => {
  const pem = readFileSync(join(dataDirectory, "identity.pem"), "utf8");
  const [, body = ""] = /-----\n([^-]*)\n-----/.exec(pem) ?? [];
  assert.ok(body.length > 40);
  for (const text of [ended.stdout, ended.stderr, ...refusals]) assert.ok(!text.includes(body));
});

test("a rejection does not echo the request, and no response contains a credential", () => {
  assert.ok(refusals.length >= 8);
  for (const answer of refusals) {
    for (const secret of [...Object.values(credentials), data.input, data.malformed, data.header])
      assert.ok(!answer.includes(secret), `${secret} in ${answer}`);
  }
});

test("the data directory contains no credentials and no unlisted headers", () => {
  const found = files();
  assert.ok(found.length > 4);
  for (const path of found) {
    const content = readFileSync(path);
    for (const secret of Object.values(credentials))
      assert.ok(!content.includes(secret), `${secret} in ${path}`);
  }
  // As a control, verify that the search finds values that are stored: a retained header and the input.
  for (const kept of [data.header, data.input])
    assert.ok(
      found.some((path) => readFileSync(path).includes(kept)),
      kept,
    );
});

test(
  "directories are 0700 and files are 0600, even with a permissive umask",
  { skip: needsPosix("file modes") },
  () => {
    assert.equal(statSync(dataDirectory).mode & 0o777, 0o700);
    for (const entry of readdirSync(dataDirectory, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      assert.equal(statSync(path).mode & 0o777, entry.isDirectory() ? 0o700 : 0o600, path);
    }
  },
);

test("untrusted control characters are escaped on the terminal", async () => {
  await using again = await EngineProcess.start({ data: dataDirectory });
  const { run } = commandsWith(() => addressesOf(again));
  const shown = async (...words: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await run(...words);
    return stdout + stderr;
  };
  const listed = await shown("invocations", "list", "--json");
  const ids = [...listed.matchAll(/inv_\w+/g)].map(([id]) => id);
  assert.ok(ids.length > 0);
  const outputs = [await shown("invocations", "list"), await shown("state", "list", "vault")];
  for (const id of new Set(ids)) outputs.push(await shown("invocations", "describe", id));
  assert.ok(
    outputs.some((text) => text.includes("\\u001b[2J")),
    "the key and the message are shown",
  );
  for (const text of outputs) assert.doesNotMatch(text, /(?![\t\n])\p{Cc}/u, JSON.stringify(text));
});
