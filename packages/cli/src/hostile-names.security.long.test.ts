/**
 * Passes names that trip up JavaScript programs, such as `__proto__`, through every interface that accepts JSON. The process
 * throws on any use of the `__proto__` accessor.
 */
import assert from "node:assert/strict";
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { holdfast, HoldfastProcess, TemporaryDirectory, type Json } from "@holdfast/testkit";

/** Makes reading or assigning the `__proto__` accessor throw instead of touching a prototype. */
const STRICT = { NODE_OPTIONS: "--disable-proto=throw" };
const NAMES = [
  "__proto__",
  "constructor",
  "prototype",
  "toString",
  "hasOwnProperty",
  "__defineGetter__",
  "valueOf",
];

/** Services with names such as "constructor", whose state and promises have such names too. */
const SERVICES = `import { object, service, TerminalError, workflow } from "@holdfast/sdk";
const anything = { "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) } } as const;
const handlers = {
  echo: async (ctx, value: unknown) => {
    if ({}.polluted !== undefined) throw new TerminalError("polluted");
    return ctx.run("__proto__", () => value);
  },
  constructor: async () => "made",
  fail: async (ctx, data: unknown) => {
    throw new TerminalError("__proto__", { code: "constructor", data });
  },
};
export const service1 = service("constructor", handlers);
export const service2 = service("toString", handlers);
export const things = object("things", {
  put: async (ctx, [name, value]: [string, unknown]) => {
    ctx.state.set(name, value);
    return ctx.state.get(name);
  },
  all: async (ctx) => {
    const names = await ctx.state.keys();
    return Promise.all(names.map(async (name) => [name, await ctx.state.get(name)]));
  },
});
export const flow = workflow("flow", { promises: { constructor: anything, valueOf: anything } }, async (ctx) => [
  await ctx.promise("constructor"),
  await ctx.promise("valueOf"),
]);
`;

/**
 * Returns JSON text in which every object has `name` as a key. It is built by hand because ordinary code would not produce
 * it.
 */
function hostile(name: string): string {
  return `{"a":1,"${name}":{"polluted":true,"${name}":[{"${name}":"deep"}]}}`;
}

const directory = new TemporaryDirectory();
let dev: HoldfastProcess;
let ingressUrl: string;
let adminUrl: string;

before(async () => {
  const path = realpathSync(directory.path);
  const sdk = dirname(dirname(dirname(fileURLToPath(import.meta.resolve("@holdfast/sdk")))));
  mkdirSync(join(path, "node_modules", "@holdfast"), { recursive: true });
  symlinkSync(sdk, join(path, "node_modules", "@holdfast", "sdk"), "dir");
  writeFileSync(join(path, "services.ts"), SERVICES);
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  dev = new HoldfastProcess(["dev", "services.ts", ...ports, "--json"], {
    directory: path,
    environment: STRICT,
  });
  const server = await dev.event("server");
  ingressUrl = server["ingressUrl"];
  adminUrl = server["adminUrl"];
  await dev.event("ready");
});

after(async () => {
  await dev[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

async function ask(
  url: string,
  body?: string,
  method = "POST",
  headers: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await fetch(url, {
    method,
    headers: { "content-type": "application/json", ...headers },
    ...(body === undefined ? {} : { body }),
  });
  return { status: response.status, text: await response.text() };
}

function command(...words: readonly string[]) {
  return holdfast(words, {
    environment: { ...STRICT, HOLDFAST_INGRESS_URL: ingressUrl, HOLDFAST_ADMIN_URL: adminUrl },
  });
}

test("values with such keys come back from handlers byte for byte", async () => {
  for (const service of ["constructor", "toString"]) {
    for (const name of NAMES) {
      assert.deepEqual(await ask(`${ingressUrl}/${service}/echo`, hostile(name)), {
        status: 200,
        text: hostile(name),
      });
    }
  }
  assert.deepEqual(await ask(`${ingressUrl}/constructor/constructor`, ""), { status: 200, text: '"made"' });
});

test("such names work for keys, state, idempotency keys and promises", async () => {
  for (const name of NAMES) {
    const put = await ask(
      `${ingressUrl}/things/${name}/put`,
      JSON.stringify([name, { [name + "!"]: name }]),
      "POST",
      {
        "idempotency-key": name,
      },
    );
    assert.deepEqual(put, { status: 200, text: JSON.stringify({ [name + "!"]: name }) });
    const all = await ask(`${ingressUrl}/things/${name}/all`, "");
    assert.deepEqual(JSON.parse(all.text), [[name, { [name + "!"]: name }]]);
    const state = await ask(`${adminUrl}/services/things/state/${name}`, undefined, "GET");
    assert.equal(state.status, 200, state.text);
    assert.ok(state.text.includes(`"${name}"`), state.text);
  }
});

test("a workflow's promises may have such names, and only declared ones exist", async () => {
  assert.equal((await ask(`${ingressUrl}/flow/__proto__/run/send`, "null")).status, 202);
  for (const name of ["constructor", "valueOf"]) {
    const settled = await command("promises", "resolve", "flow/__proto__", name, hostile("constructor"));
    assert.equal(settled.code, 0, settled.stderr);
  }
  const outcome = await ask(`${ingressUrl}/restate/workflow/flow/__proto__/attach`, undefined, "GET");
  assert.equal(outcome.text, `[${hostile("constructor")},${hostile("constructor")}]`);
});

test("failures with such names and data are returned as failures", async () => {
  for (const name of NAMES) {
    const { status, text } = await ask(`${ingressUrl}/constructor/fail`, hostile(name));
    assert.equal(status, 500);
    const answer = JSON.parse(text) as Json;
    assert.equal(answer.message, "__proto__");
    assert.equal(JSON.stringify(answer.details.data), hostile(name));
  }
});

test("the admin API rejects duplicate keys, __proto__ and unknown keys", async () => {
  const bodies = [
    '{"url":"http://127.0.0.1:1","url":"http://127.0.0.1:2"}',
    '{"url":"http://127.0.0.1:1","__proto__":{"force":true}}',
    '{"url":"http://127.0.0.1:1","\\\\u005f_proto__":{"force":true}}',
    '{"url":"http://127.0.0.1:1","constructor":{"prototype":{"polluted":true}}}',
    '{"url":"http://127.0.0.1:1","prototype":1}',
    '{"url":"http://127.0.0.1:1","metadata":{"a":"1","a":"2"}}',
    '{"url":"http://127.0.0.1:1","additionalHeaders":{"__proto__":"x"}}',
  ];
  for (const body of bodies) {
    const { status, text } = await ask(`${adminUrl}/deployments`, body);
    assert.equal(status, 400, `${body}: ${text}`);
  }
});

test("the CLI passes such JSON through unchanged", async () => {
  const all = `[${NAMES.map(hostile).join()}]`;
  const called = await command("call", "constructor/echo", all, "--json");
  assert.deepEqual([called.code, called.stdout.trim()], [0, all], called.stderr);
});

test("no prototype in the handlers' process was polluted, and the engine is still running", async () => {
  // The handler inspects an object of its own.
  const { status, text } = await ask(`${ingressUrl}/constructor/echo`, "1");
  assert.deepEqual([status, text], [200, "1"]);
  for (const path of ["/health", "/deployments", "/services", "/invocations", "/config", "/limits"])
    assert.equal((await ask(adminUrl + path, undefined, "GET")).status, 200, path);
});
