/** Tests `holdfast dev` as a developer uses it: saving, breaking and fixing code, crashing, stopping and restarting. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, realpathSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { connect } from "@holdfast/client";
import { serve, workflow } from "@holdfast/sdk";
import {
  until,
  freePort,
  isRunning,
  holdfast,
  HoldfastProcess,
  TemporaryDirectory,
  type Event,
} from "@holdfast/testkit";

import { commandsWith } from "./testing/command-harness.ts";

const { text: printed, lines, refused } = commandsWith();
const PORTS = ["--ingress-port", "0", "--admin-port", "0"];
/** The port is closed during a reload. If another test took it, the services would get a new URL and a new deployment. */
const SERVICE_PORT = ["--service-port", String(await freePort())];

const SERVICES = `import { handler, service, workflow } from "@holdfast/sdk";
import { greeting } from "./greeting.ts";
export const greeter = service("greeter", {
  greet: async (ctx, name: string) => {
    ctx.log.info("greeting " + name);
    return greeting + " " + name;
  },
  grumpy: handler({ retry: { initial: "1h", max: "1h" } }, async () => {
    if (greeting === "Hello") throw new Error("not with these manners");
    return greeting;
  }),
  crash: async (ctx) => {
    if (ctx.attempt === 1) process.exit(3);
    return "survived";
  },
});
const anything = { "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) } } as const;
const deploy = workflow("deploy", { promises: { approval: anything } }, async (ctx, app: string) => {
  await ctx.promise("approval");
  return app + " by " + greeting;
});
export default [deploy];
`;

/** Creates a project with the SDK installed. */
function project(): Disposable & { readonly path: string; write(name: string, text: string): void } {
  const directory = new TemporaryDirectory();
  const path = realpathSync(directory.path);
  const sdk = dirname(dirname(dirname(fileURLToPath(import.meta.resolve("@holdfast/sdk")))));
  mkdirSync(join(path, "node_modules", "@holdfast"), { recursive: true });
  symlinkSync(sdk, join(path, "node_modules", "@holdfast", "sdk"), "dir");
  // Write and rename, so that `holdfast dev` never reads a partially written file.
  const write = (name: string, text: string): void => {
    writeFileSync(join(path, `${name}.new`), text);
    renameSync(join(path, `${name}.new`), join(path, name));
  };
  write("services.ts", SERVICES);
  write("greeting.ts", 'export const greeting: string = "Hello";\n');
  return { path, write, [Symbol.dispose]: () => directory[Symbol.dispose]() };
}

function start(directory: string, words: readonly string[] = SERVICE_PORT): HoldfastProcess {
  return new HoldfastProcess(["dev", "services.ts", ...PORTS, "--json", ...words], { directory });
}

async function call(ingressUrl: string, target: string, input?: unknown): Promise<unknown> {
  const response = await fetch(`${ingressUrl}/${target}`, {
    method: "POST",
    ...(input === undefined
      ? {}
      : { headers: { "content-type": "application/json" }, body: JSON.stringify(input) }),
  });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

async function stopped(dev: HoldfastProcess, ready: Event, ingressUrl: string): Promise<void> {
  dev.signal("SIGINT");
  const { code, stdout, stderr } = await dev.ended;
  assert.equal(code, 0, stderr);
  assert.match(stdout, /\{"event":"stopped"\}\n$/);
  assert.ok(!isRunning(ready["pid"]), "the process of the services is gone");
  await assert.rejects(fetch(ingressUrl));
  await assert.rejects(fetch(ready["serviceUrl"]));
}

test("saving the file or one of its imports reloads it, and in-flight work resumes on the new code", async () => {
  using files = project();
  await using dev = start(files.path);
  const { ingressUrl, adminUrl, data } = await dev.event("server");
  assert.equal(data, join(files.path, ".holdfast", "dev"));
  const ready = await dev.event("ready");
  assert.deepEqual(ready["services"], ["deploy", "greeter"]);
  assert.deepEqual(
    ready["calls"].map(({ handler }: { handler: string }) => handler),
    ["deploy/run", "greeter/crash", "greeter/greet", "greeter/grumpy"],
  );
  assert.match(ready["calls"][2].curl, new RegExp(`^curl ${ingressUrl}/greeter/greet --json `));
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Hello Ada");
  assert.match((await dev.event("log"))["line"], /greeting Ada/);

  await call(ingressUrl, "deploy/shop/run/send", "shop");
  const grumpy = call(ingressUrl, "greeter/grumpy");
  await until(
    async () => (await lines("invocations", "list", "--status=backing-off", "--admin-url", adminUrl))[0],
  );
  files.write("greeting.ts", 'export const greeting: string = "Good day";\n');
  assert.deepEqual((await dev.event("changed"))["files"], [join(files.path, "greeting.ts")]);
  const reloaded = await dev.event("reloaded");
  assert.equal(reloaded["serviceUrl"], ready["serviceUrl"]);
  assert.equal(reloaded["deployment"], ready["deployment"]);
  assert.ok(!isRunning(ready["pid"]), "the process before is gone");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Good day Ada");
  await call(ingressUrl, "restate/promises/deploy/shop/approval/resolve", {});
  const attached = await fetch(`${ingressUrl}/restate/workflow/deploy/shop/attach`);
  assert.equal(await attached.json(), "shop by Good day");
  assert.equal(await grumpy, "Good day", "what failed is tried again at once");
  await stopped(dev, reloaded, ingressUrl);
});

test("a compiled project is reloaded when an aliased file or a tsconfig changes", async () => {
  using files = project();
  const aliasTo = (file: string): void =>
    files.write("base.json", JSON.stringify({ compilerOptions: { paths: { "@/greeting": [file] } } }));
  aliasTo("./greeting.ts");
  files.write("tsconfig.json", '{ "extends": "./base.json" }');
  files.write("services.ts", SERVICES.replace("./greeting.ts", "@/greeting"));
  await using dev = start(files.path);
  const { ingressUrl } = await dev.event("server");
  await dev.event("ready");

  files.write("greeting.ts", 'enum Word { Hi = "Hi" }\nexport const greeting = Word.Hi;\n');
  await dev.event("reloaded");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Hi Ada");

  aliasTo("./salute.ts");
  assert.match((await dev.event("failed"))["error"].hint, /"@\/greeting" looks like an alias/);
  files.write("salute.ts", 'export const greeting = "Ahoy";\n');
  await dev.event("reloaded");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Ahoy Ada");
});

test("an error in the file is reported, and the engine keeps running until it is fixed", async () => {
  using files = project();
  files.write("services.ts", `${SERVICES}const color = = "red";\n`);
  await using dev = start(files.path);
  const { ingressUrl, adminUrl } = await dev.event("server");
  const failed = await dev.event("failed");
  assert.match(failed["error"].message, /^services\.ts:\d+\nconst color = = /);
  await printed("health", "--admin-url", adminUrl);

  files.write("services.ts", SERVICES.replace("./greeting.ts", "./salute.ts"));
  assert.match((await dev.event("failed"))["error"].message, /Cannot find module 'salute\.ts'/);
  // Creating the missing file is enough to trigger a reload.
  files.write("salute.ts", 'export const greeting = "Ahoy";\n');
  const ready = await dev.event("ready");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Ahoy Ada");

  files.write("services.ts", "export const nothing = 1;\n");
  assert.match((await dev.event("failed"))["error"].message, /exports no services \(it exports nothing\)/);
  const accepted = await fetch(`${ingressUrl}/greeter/greet/send`, { method: "POST" });
  assert.equal(accepted.status, 202, "calls are accepted meanwhile");
  files.write("services.ts", SERVICES);
  const mended = await dev.event("reloaded");
  assert.equal(mended["deployment"], ready["deployment"]);
  await stopped(dev, mended, ingressUrl);
});

test("a process that is killed or exits is restarted, and its work resumes", async () => {
  using files = project();
  await using dev = start(files.path);
  const { ingressUrl } = await dev.event("server");
  const first = await dev.event("ready");
  process.kill(first["pid"], "SIGKILL");
  assert.match((await dev.event("exited"))["how"], /was terminated by SIGKILL/);
  const second = await dev.event("reloaded");
  assert.notEqual(second["pid"], first["pid"]);

  const survived = call(ingressUrl, "greeter/crash");
  assert.match((await dev.event("exited"))["how"], /exited with code 3/);
  const third = await dev.event("reloaded");
  assert.equal(await survived, "survived");
  await stopped(dev, third, ingressUrl);
});

test("the data and the address persist across runs unless --fresh is given", async () => {
  using files = project();
  let serviceUrl: string;
  {
    await using dev = start(files.path);
    const { ingressUrl } = await dev.event("server");
    const ready = await dev.event("ready");
    serviceUrl = ready["serviceUrl"];
    await call(ingressUrl, "deploy/kept/run/send", "kept");
    // Kill it without a chance to shut down.
    dev.signal("SIGKILL");
    await dev.ended;
    await until(() => !isRunning(ready["pid"]));
  }
  {
    await using dev = start(files.path, []);
    const { ingressUrl } = await dev.event("server");
    const ready = await dev.event("ready");
    assert.equal(ready["serviceUrl"], serviceUrl);
    await call(ingressUrl, "restate/promises/deploy/kept/approval/resolve", {});
    const attached = await fetch(`${ingressUrl}/restate/workflow/deploy/kept/attach`);
    assert.equal(await attached.json(), "kept by Hello");
    const second = await holdfast(["dev", "services.ts", ...PORTS, "--fresh"], { directory: files.path });
    assert.equal(second.code, 11, "it is in use");
    await stopped(dev, ready, ingressUrl);
  }
  await using dev = start(files.path, ["--fresh"]);
  const { ingressUrl } = await dev.event("server");
  const ready = await dev.event("ready");
  const attached = await fetch(`${ingressUrl}/restate/workflow/deploy/kept/attach`);
  assert.equal(attached.status, 404);
  await stopped(dev, ready, ingressUrl);
  assert.deepEqual(readdirSync(files.path).toSorted(), [
    ".holdfast",
    "greeting.ts",
    "node_modules",
    "services.ts",
  ]);
});

test("text output shows the example calls alongside the output of the services", async () => {
  using files = project();
  await using dev = new HoldfastProcess(["dev", "services.ts", ...PORTS], { directory: files.path });
  const [, curl = ""] = await dev.says(/holdfast │ {3}curl (\S+\/greeter\/greet) --json/);
  await call(new URL(curl).origin, "greeter/greet", "Ada");
  await dev.says(/services │ .*greeting Ada/);
  files.write("services.ts", "export const = 1;\n");
  await dev.says(
    /The services file has an error:\nholdfast │ {3}services\.ts:1\n[^]*The server is still running/,
  );
  dev.signal("SIGTERM");
  assert.equal((await dev.ended).code, 0);
});

test("an unexported service is reported, and a step that outlasts the reload timeout finishes before dev exits", async () => {
  using files = project();
  files.write(
    "services.ts",
    `import { service } from "@holdfast/sdk";
const mail = service("mail", { send: async () => "sent" });
export const bank = service("bank", {
  order: async (ctx) => ctx.call(mail.send),
  pay: (ctx) => ctx.run("transfer", async () => {
    console.log("transfer began");
    await new Promise((resolve) => setTimeout(resolve, 1500));
    console.log("transfer ended");
  }),
});`,
  );
  await using dev = start(files.path);
  const { ingressUrl } = await dev.event("server");
  await dev.event("ready");
  await call(ingressUrl, "bank/order/send");
  assert.match(
    (await dev.event("warning"))["message"],
    /^\[bank\/order inv_\w+\] attempt 1 failed: Service "mail" is not registered\. Export it from the file that holdfast dev/,
  );
  await call(ingressUrl, "bank/pay/send");
  await dev.says(/transfer began/);
  dev.signal("SIGTERM");
  assert.match((await dev.ended).stdout, /transfer ended/);
});

test("a Python program is rejected with instructions for running it", async () => {
  using files = project();
  files.write("main.py", "");
  const program = `${files.path}/main.py`;
  assert.match((await refused(2, "usage", "dev", program)).hint, /holdfast serve .* --service-url/);
});

test("a missing file results in exit code 3", async () => {
  assert.match(
    (await refused(3, "file-not-found", "dev", "nowhere.ts")).message,
    /File not found: nowhere\.ts/,
  );
});

test("a run that is incompatible with the saved code is listed, and resumes when compatible code is saved", async () => {
  using files = project();
  const order = (step: string): string => `import { workflow } from "@holdfast/sdk";
export const order = workflow("order", { retry: { attempts: 1 }, inactivityTimeout: 0 }, async (ctx) => {
  await ctx.run("${step}", () => 1);
  return await ctx.awakeable().promise;
});
`;
  files.write("services.ts", order("pay"));
  await using dev = start(files.path);
  const { ingressUrl, adminUrl } = await dev.event("server");
  const { admin } = connect({ url: ingressUrl, adminUrl });
  await dev.event("ready");
  const { invocationId: id } = await call(ingressUrl, "order/ada/run/send");
  const reaches = (status) => until(async () => (await admin.invocations.get(id)).status === status);
  await reaches("suspended");
  files.write("services.ts", order("charge"));
  const { groups } = await dev.event("unserved");
  assert.deepEqual(groups[0].invocations, [{ id, key: "ada" }]);
  await admin.invocations.resume(id);
  await reaches("backing-off");
  files.write("services.ts", order("pay"));
  await reaches("suspended");
});

test("the exported interceptors run, and an unrelated export of that name is ignored", async () => {
  using files = project();
  const write = (interceptor: string): void =>
    files.write("services.ts", `${SERVICES}export const interceptors = [${interceptor}];`);
  write("() => {}");
  await using dev = start(files.path);
  const { ingressUrl } = await dev.event("server");
  await dev.event("ready");
  write('{ attempt: (info, next) => (console.log("around " + info.handler), next()) }');
  const reloaded = await dev.event("reloaded");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Hello Ada");
  await stopped(dev, reloaded, ingressUrl);
  assert.match((await dev.ended).stdout, /`interceptors` is ignored.*around greet/s);
});

test("env files reach the services of dev and check, are watched, and do not configure the commands", async () => {
  using files = project();
  files.write("greeting.ts", 'import "server-only"; export const greeting = process.env.GREETING.trim();');
  files.write(".env", "GREETING=Hi\nHOLDFAST_DATA=production\nHOLDFAST_ADMIN_TOKEN=production\n");
  const envFiles = ["--env-file", ".env", "--optional-env-file", ".env.local"];
  await using dev = start(files.path, [...SERVICE_PORT, ...envFiles]);
  const { ingressUrl, adminUrl, data } = await dev.event("server");
  assert.equal(data, join(files.path, ".holdfast", "dev"));
  await dev.event("ready");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Hi Ada");
  files.write(".env.local", "GREETING=Ahoy\n");
  await dev.event("reloaded");
  assert.equal(await call(ingressUrl, "greeter/greet", "Ada"), "Ahoy Ada");
  const check = await holdfast(["check", "services.ts", "--against", adminUrl, ...envFiles], {
    directory: files.path,
  });
  assert.equal(check.code, 0, check.stderr);
});

test("work that started at a URL continues in a file", async (t) => {
  using files = project();
  const anything = {
    "~standard": { version: 1, vendor: "test", validate: (value: unknown) => ({ value }) },
  } as const;
  const deploy = workflow(
    "deploy",
    { promises: { approval: anything }, inactivityTimeout: 0 },
    async (ctx) => await ctx.promise("approval"),
  );
  const endpoint = await serve({ services: [deploy], port: 0 });
  t.after(() => endpoint.close());
  {
    await using dev = new HoldfastProcess(["dev", endpoint.url, ...PORTS, "--json"], {
      directory: files.path,
    });
    const { ingressUrl, adminUrl } = await dev.event("server");
    await dev.event("ready");
    const { invocationId } = await call(ingressUrl, "deploy/shop/run/send", "shop");
    const { admin } = connect({ url: ingressUrl, adminUrl });
    await until(async () => (await admin.invocations.get(invocationId)).status === "suspended");
  }
  await using dev = start(files.path);
  const { ingressUrl } = await dev.event("server");
  await dev.event("ready");
  await call(ingressUrl, "restate/promises/deploy/shop/approval/resolve", {});
  const attached = await fetch(`${ingressUrl}/restate/workflow/deploy/shop/attach`);
  assert.equal(await attached.json(), "shop by Hello");
});

test("warns about a clock outside a step, unless --no-warnings is set", async () => {
  for (const flags of [[], ["--no-warnings"]]) {
    using files = project();
    files.write(
      "services.ts",
      `import { service } from "@holdfast/sdk";
      export const shop = service("shop", { go: async (ctx) => (ctx.log.warn("finished at " + new Date()), "done") });`,
    );
    await using dev = start(files.path, flags);
    const { ingressUrl } = await dev.event("server");
    await dev.event("ready");
    await call(ingressUrl, "shop/go");
    dev.signal("SIGINT");
    const { stdout } = await dev.ended;
    assert.match(stdout, /finished at/);
    assert.equal(stdout.includes("services.ts:2: new Date() reads the clock"), flags.length === 0);
  }
});
