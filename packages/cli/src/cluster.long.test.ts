/** Tests several servers that share a log in PostgreSQL, and what callers and workflows observe when one server dies. */

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { renameSync } from "node:fs";
import { after, before, describe, it } from "node:test";

import { connect } from "@holdfast/client";
import { handler, raw, serve, service, verifyGitHub, workflow } from "@holdfast/sdk";
import {
  EngineProcess,
  holdfast,
  HoldfastProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

const STEPS = 12;
/** The first is the default directory, which the first server locks. */
const DIRECTORIES = ["holdfast-data", "second", "third"];

if (postgresPrograms() === undefined) {
  it("servers take over from each other", (t) => t.skip("needs a server: apt-get install postgresql"));
} else {
  describe("servers that share a log", () => {
    const folder = new TemporaryDirectory();
    /** The executed steps, each as "key number". */
    const executed: string[] = [];
    const steps = workflow("steps", async (ctx) => {
      for (let step = 0; step < STEPS; step++) {
        await ctx.run(`step ${step}`, () => void executed.push(`${ctx.key} ${step}`));
        await ctx.sleep(100);
      }
      return STEPS;
    });
    const greeter = service("greeter", { greet: async (_ctx, name) => `Hello, ${name}!` });
    const hooks = service("hooks", {
      push: handler({ input: raw, verify: verifyGitHub({ secret: "secret" }) }, async (ctx, body) => [
        ctx.invocationId,
        ...body,
      ]),
    });
    let database;
    let endpoint;
    const servers: EngineProcess[] = [];

    const start = async (number: number): Promise<EngineProcess> =>
      EngineProcess.start({
        data: folder.file(DIRECTORIES[number] ?? ""),
        settings: { "log.url": database.url() },
      });
    const clusterOf = async (server: EngineProcess) => (await fetch(`${server.adminUrl}/cluster`)).json();
    const call = async (server: EngineProcess, path: string, body?: unknown) => {
      const headers = { "content-type": "application/json" };
      const answer = await fetch(server.ingressUrl + path, {
        method: "POST",
        headers,
        body: JSON.stringify(body),
      });
      return { status: answer.status, body: await answer.json() };
    };
    /**
     * Returns the index of the leader, as reported by `asked`. Polls because a server's output arrives later than its
     * responses.
     */
    const leading = (asked: EngineProcess): Promise<number> =>
      until(async () => {
        const [leader] = (await clusterOf(asked)).servers;
        const line = `"role":"leading","leader":"${leader?.name}"`;
        const index = servers.findIndex((server) => server.output.includes(line));
        return index === -1 ? undefined : index;
      }, "a leader");

    before(async () => {
      database = await PostgresServer.start();
      endpoint = await serve({ services: [steps, greeter, hooks], port: 0 });
      for (const number of [0, 1, 2]) servers.push(await start(number));
      // Register through a follower.
      await servers[2].register(`http://127.0.0.1:${endpoint.port}`);
    });
    after(async () => {
      for (const server of servers) await server.kill();
      await endpoint?.close();
      await database?.stop();
      folder[Symbol.dispose]();
    });

    it("verify and deduplicate a binary webhook at every server", async () => {
      const body = Uint8Array.of(0xff, 0);
      const deliver = ({ ingressUrl }: EngineProcess, secret: string) => {
        const signature = `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`;
        const headers = { "content-type": "image/png", "x-hub-signature-256": signature };
        return fetch(`${ingressUrl}/hooks/push`, { method: "POST", headers, body });
      };
      const results = [];
      for (const server of servers) {
        assert.equal((await deliver(server, "guess")).status, 401);
        results.push(await (await deliver(server, "secret")).json());
      }
      assert.deepEqual(results, Array(3).fill([results[0][0], 0xff, 0]));
    });

    it("ignore the servers' internal headers in a client's request", async () => {
      for (const { adminUrl } of servers)
        for (const name of ["x-holdfast-pending-append", "x-holdfast-report"]) {
          const response = await fetch(`${adminUrl}/cluster`, { headers: { [name]: "text" } });
          assert.match(await response.text(), /"servers"/);
        }
    });

    it("accept requests at every server", async () => {
      for (const server of servers)
        assert.deepEqual(await call(server, "/greeter/greet", "Ada"), { status: 200, body: "Hello, Ada!" });
      // If the machine stalls for several seconds, another server takes over, so poll.
      await until(async () => {
        const metrics = await Promise.all(
          servers.map(async ({ adminUrl }) => (await fetch(`${adminUrl}/metrics`)).text()),
        );
        const leading = metrics.map((text) => Number(/^holdfast_cluster_leading (\d)$/m.exec(text)?.[1]));
        return leading.toSorted((a, b) => a - b).join() === "0,0,1";
      }, "metrics that one leads");
    });

    it("resume the work of a killed leader and respond to waiting callers", async () => {
      const follower = servers[1];
      const old = await leading(follower);
      const asked = servers[(old + 1) % 3];
      const waiting = call(asked, "/steps/killed/run");
      // This client waits at the server that will die, and has the addresses of the others.
      const urls = [...servers.slice(old), ...servers.slice(0, old)].map(({ ingressUrl }) => ingressUrl);
      const own = connect({ url: urls }).workflow(steps, "own");
      await own.submit();
      const attached = own.attach();
      await until(() => executed.includes("killed 3"));
      await servers[old]?.kill();
      assert.deepEqual(await waiting, { status: 200, body: STEPS });
      assert.equal(await attached, STEPS);
      const ours = executed.filter((step) => step.startsWith("killed"));
      assert.deepEqual(new Set(ours).size, STEPS);
      // The step that was running when the server died may run again, because its result was not recorded.
      assert.ok(ours.length <= STEPS + 1, ours.join(", "));
      servers[old] = await start(old);
      const again = (await call(servers[old], "/greeter/greet", "Ada")).status;
      assert.equal(again, 200);
    });

    it("demote a frozen leader when it wakes up, and respond to the callers that waited there", async () => {
      const old = await leading(servers[1]);
      const frozen = servers[old];
      const other = servers[(old + 1) % 3];
      const waiting = call(frozen, "/steps/frozen/run");
      await until(() => executed.includes("frozen 3"));
      frozen.freeze();
      const attached = await fetch(`${other.ingressUrl}/restate/workflow/steps/frozen/attach`);
      assert.equal(await attached.json(), STEPS);
      frozen.thaw();
      assert.deepEqual(await waiting, { status: 200, body: STEPS });
      assert.equal(new Set(executed.filter((step) => step.startsWith("frozen"))).size, STEPS);
      assert.notEqual(await leading(other), old);
      assert.equal((await call(frozen, "/greeter/greet", "Ada")).status, 200);
    });

    const operate = (...words: readonly string[]) =>
      holdfast(["cluster", ...words], { environment: { HOLDFAST_ADMIN_URL: servers[0]?.adminUrl ?? "" } });

    it("each report the other servers", async () => {
      await until(async () => (await clusterOf(servers[0])).servers.length === 3);
      const { code, stdout } = await operate();
      assert.equal(code, 0);
      assert.match(stdout, /leading .*\d\+\w+ .*\n.*following .*\d\+\w+ /);
      assert.match(stdout, /^NAME +ROLE +SINCE +BEHIND +VERSION +ADDRESS\n\S+ +leading .*\n\S+ +following /);
    });

    it("monitor the leader's disk", async () => {
      const { disk } = await (await fetch(`${servers[0]?.adminUrl}/health`)).json();
      assert.ok(disk.usedBytes > 0 && disk.freeBytes > 0, JSON.stringify(disk));
      assert.equal(disk.logBytes, 0);
    });

    it("choose another directory if the default is in use, and print which one", async () => {
      const words = ["serve", "--log", database.url(), "--ingress-port", "0", "--admin-port", "0"];
      await using server = new HoldfastProcess(words, { directory: folder.path });
      const said = (name: string) =>
        server.line(name, (line) => new RegExp(`^ +${name} +(.+)$`).exec(line)?.[1]);
      assert.equal(await said("Data"), "holdfast-data-2");
      const [{ name }] = (await clusterOf(servers[0])).servers;
      assert.ok((await said("Shared log")).endsWith(`is a follower; leader: ${name}`));
    });

    it("fail no request during a planned handover", async () => {
      const [before] = (await clusterOf(servers[0])).servers;
      const answers: number[] = [];
      let isOver = false;
      const callers = servers.map(async (server) => {
        while (!isOver) answers.push((await call(server, "/greeter/greet", "Ada")).status);
      });
      await until(() => answers.length > 20);
      const { code, stdout } = await operate("hand-over", "--because", "a new disk");
      const [after] = (await clusterOf(servers[0])).servers;
      assert.deepEqual([code, stdout], [0, `${after.name} is now the leader\n`]);
      assert.notEqual(after.name, before.name);
      const answered = answers.length;
      await until(() => answers.length > answered + 20);
      isOver = true;
      await Promise.all(callers);
      assert.deepEqual([...new Set(answers)], [200]);
    });

    it("elect a new leader immediately when the leader is stopped", async () => {
      const old = await leading(servers[0]);
      const other = servers[(old + 1) % 3];
      const { epoch } = await clusterOf(other);
      assert.deepEqual(await servers[old]?.stop(), { code: 0, signal: null });
      assert.match(servers[old]?.output ?? "", /"event":"stopped"/);
      assert.ok((await clusterOf(other)).epoch > epoch);
      servers[old] = await start(old);
    });

    it("stop on request even if the leader cannot reach its log", async () => {
      const other = await PostgresServer.start();
      const settings = { "log.url": other.url() };
      await using alone = await EngineProcess.start({ data: folder.file("cut-off"), settings });
      await other.stop();
      const late = call(alone, "/nobody/knows").catch(() => undefined);
      assert.equal((await alone.stop()).code, 0);
      await late;
    });

    it("migrate in-flight work from a directory into the shared log and back", async () => {
      const data = folder.file("alone");
      const shared = database.url("moved");
      await using alone = await EngineProcess.start({ data });
      await alone.register(`http://127.0.0.1:${endpoint.port}`);
      assert.equal((await call(alone, "/steps/moved/run/send")).status, 202);
      await until(() => executed.includes("moved 2"));
      await alone.stop();

      const there = await holdfast(["log", "copy", data, `${shared.replace("@", ":hush@")}&password=hush`]);
      assert.equal(there.code, 0, there.stderr);
      assert.match(there.stdout, /--log 'postgres:\/\/postgres:\*\*\*@/);
      const refused = await holdfast(["serve", "--data", data]);
      assert.match(refused.stderr, /belongs to the shared log postgres:/);
      assert.doesNotMatch(there.stdout + refused.stderr, /hush/);
      await using member = await EngineProcess.start({
        data: folder.file("member"),
        settings: { "log.url": shared },
      });
      await until(() => executed.includes("moved 5"));

      const back = folder.file("back");
      const returned = await holdfast(["log", "copy", shared, back]);
      assert.equal(returned.code, 0, returned.stderr);
      assert.equal((await member.exited).code, 70);
      assert.match(member.output, /The log has moved to/);
      const late = await holdfast(["serve", "--log", shared, "--data", folder.file("late")]);
      assert.equal(late.code, 4, late.stderr);
      assert.match(late.stderr, /^Error: The log has moved to .*back\nHint: .*--data/m);
      const second = await holdfast(["log", "copy", shared, folder.file("second copy")]);
      assert.equal(second.code, 4, second.stderr);
      assert.match(second.stderr, /The log has moved to .*back\n/);
      // Another machine can have its copy of the log at the same path.
      renameSync(back, folder.file("kept"));
      renameSync(folder.file("member"), back);
      assert.equal((await holdfast(["log", "copy", shared, back])).code, 4);
      assert.equal((await holdfast(["log", "copy", shared, back, "--force"])).code, 0);
      await using again = await EngineProcess.start({ data: back });
      const result = await fetch(`${again.ingressUrl}/restate/workflow/steps/moved/attach`);
      assert.equal(await result.json(), STEPS);
      await again.stop();
      assert.equal(new Set(executed.filter((step) => step.startsWith("moved"))).size, STEPS);
    });
  });
}
