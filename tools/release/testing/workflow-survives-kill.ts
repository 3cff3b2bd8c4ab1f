/** Checks a released server against handlers that use the released SDK. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, until } from "@holdfast/testkit";

const TOKEN = "0123456789abcdef0123456789abcdef";
const HANDLERS = `import { serve, workflow } from "holdfast";

const approval = { "~standard": { version: 1, vendor: "none", validate: (value) => ({ value }) } };
const deploy = workflow("deploy", { promises: { approval } }, async (ctx) => {
  await ctx.run("build", () => console.log("step build"));
  await ctx.run("notify", () => console.log("waiting for the approval"));
  const approver = await ctx.promise("approval");
  await ctx.run("release", () => console.log("step release"));
  return "approved by " + approver;
});
await serve({ services: [deploy], port: Number(process.argv[2]), host: "127.0.0.1" });
`;

/** `project` has the package installed. Each call of `start` must run a server on the same data, with these variables. */
export async function assertWorkflowSurvivesKill(
  project: string,
  start: (variables: Readonly<Record<string, string>>) => Child,
): Promise<void> {
  const [port, ingress, admin] = [await freePort(), await freePort(), await freePort()];
  writeFileSync(join(project, "handlers.mjs"), HANDLERS);
  await using handlers = new Child({
    command: process.execPath,
    args: ["handlers.mjs", String(port)],
    directory: project,
  });
  const variables = {
    HOLDFAST_ADMIN_TOKEN: TOKEN,
    HOLDFAST_INGRESS_HOST: "127.0.0.1",
    HOLDFAST_INGRESS_PORT: String(ingress),
    HOLDFAST_ADMIN_HOST: "127.0.0.1",
    HOLDFAST_ADMIN_PORT: String(admin),
  };
  const succeeds = (server: Child, ...request: Parameters<typeof send>) =>
    until(
      async () => (await send(...request))?.ok === true,
      () => `${request[1]}\n${server.output}${handlers.output}`,
      { pauseMs: 200 },
    );

  await using first = start(variables);
  await succeeds(first, admin, "/deployments", { url: `http://127.0.0.1:${port}` });
  await succeeds(first, ingress, "/deploy/shop/run/send", null);
  // A step starts only after the previous one is recorded.
  await handlers.says(/waiting for the approval/);
  await first.kill();
  await until(async () => (await send(admin, "/livez")) === undefined, "the server has stopped");

  await using second = start(variables);
  await succeeds(second, ingress, "/restate/promises/deploy/shop/approval/resolve", "ops");
  assert.equal(
    await (await send(ingress, "/restate/workflow/deploy/shop/attach"))?.json(),
    "approved by ops",
  );
  await handlers.says(/step release/);
  assert.deepEqual(handlers.output.match(/step \w+$/gm), ["step build", "step release"]);
}

function send(port: number, path: string, body?: unknown): Promise<Response | undefined> {
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" };
  const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  return fetch(`http://127.0.0.1:${port}${path}`, { headers, ...post }).catch(() => undefined);
}
