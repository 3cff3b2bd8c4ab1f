/** Rotates the database password and the S3 credentials while servers and embedded replicas handle calls. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { object, serve } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import {
  EngineProcess,
  MockAws,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, PROGRAMS } from "@holdfast/testkit/mysql-pair";

const counter = object("counter", {
  add: async (ctx) => {
    const count = ((await ctx.state.get("count")) ?? 0) + 1;
    ctx.state.set("count", count);
    return count;
  },
});

type Database = {
  url(log: string): string;
  /** Also ends the user's sessions, which would otherwise stay valid. */
  changePassword(password: string): Promise<void>;
};

/** Calls a counter continuously. A lost or repeated call breaks the sequence of results. */
function startLoad(add: (expected: number) => Promise<unknown>) {
  let [count, isStopped] = [0, false];
  const running = (async () => {
    for (;;) {
      assert.equal(await add(count + 1), ++count);
      if (isStopped) return;
    }
  })();
  // Disposal wraps this error in a SuppressedError, whose parts the reporter omits.
  running.catch((error) => console.error(error));
  return {
    progress: (target = count + 10) => Promise.race([running, until(() => isStopped || count >= target)]),
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await running;
    },
  };
}

/** A server rejects new calls with 503 while it cannot write to its log, and clients repeat them. */
async function addOverHttp({ ingressUrl }: EngineProcess, key: string, call: number): Promise<unknown> {
  const request = { method: "POST", headers: { "idempotency-key": `call-${call}` } };
  const attempt = async () => {
    const response = await fetch(`${ingressUrl}/counter/${key}/add`, request);
    const body = await response.json();
    return response.status !== 503 && body;
  };
  return await until(attempt, "an accepted call", { pauseMs: 100 });
}

/** `not-ready` means that no work was started, so the repetition needs no idempotency key. */
function addEmbedded(replica: Holdfast, key: string): Promise<unknown> {
  const attempt = () =>
    replica.call(counter.add, key).catch((error) => assert.equal(error.code, "not-ready", error));
  return until(attempt, "an accepted call", { pauseMs: 100 });
}

async function rotateUnderLoad(
  database: Database,
  identity: "webIdentityEnv" | "containerEnv",
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new TemporaryDirectory());
  const aws = stack.use(await MockAws.start({ lifetimeMs: 8_000 }));
  const endpoint = stack.adopt(await serve({ services: [counter], port: 0 }), (each) => each.close());
  let [password, logins] = ["initial", 0];
  writeFileSync(folder.file("password"), password);
  const settings = {
    "log.url": `${database.url("servers")}&password-file=${folder.file("password")}`,
    "cluster.checkpoints": "s3://bucket/checkpoints",
    "cluster.checkpointEntries": 20,
    "cluster.takeOverAfter": "1m",
  };
  const cluster = {
    log: database.url("embedded"),
    password: async () => (logins++, password),
    takeOverAfter: "1m",
  };
  const [servers, replicas] = [[], []];
  for (const name of ["leader", "follower"]) {
    servers.push(
      stack.use(
        await EngineProcess.start({
          data: folder.file(name),
          settings,
          environment: aws[identity],
          detectsSlowLog: true,
        }),
      ),
    );
    replicas.push(
      stack.use(
        await Holdfast.open({
          dir: folder.file(`embedded-${name}`),
          services: [counter],
          cluster,
          onWarning() {},
        }),
      ),
    );
  }
  await servers[0].register(endpoint.url);
  const loads = [
    ...servers.map((server, key) => startLoad((call) => addOverHttp(server, String(key), call))),
    ...replicas.map((replica, key) => startLoad(() => addEmbedded(replica, String(key)))),
  ].map((load) => stack.use(load));
  const progress = () => Promise.all(loads.map((load) => load.progress()));
  await progress();
  await until(() => aws.objects.size > 0, "the first checkpoint");

  for (const next of ["rotated:1@/%", "rotated 2&#"]) {
    aws.rotateToken();
    const { expiresAt } = aws.issued.at(-1);
    await database.changePassword(next);
    // The replicas have four connections, so a fifth login follows a rejected one.
    const loginsBefore = logins;
    await until(() => logins > loginsBefore + 4, "rejected logins");
    writeFileSync(folder.file("password"), `${(password = next)}\n`);
    await progress();
    await until(() => Date.now() > expiresAt, "the expiry of the old S3 credentials");
    const stored = new Set(aws.objects.keys());
    await until(
      () => aws.objects.keys().some((key) => !stored.has(key)),
      "a checkpoint with new credentials",
    );
  }

  await progress();
  assert.ok(aws.usedKeys.size >= 3);
  for (const { exit, output } of servers) {
    assert.equal(exit, undefined);
    for (const secret of ["rotated", ...aws.issued.map((each) => each.secretAccessKey)])
      assert.ok(!output.includes(secret));
  }
}

it(
  "a PostgreSQL password and a web identity rotate under load",
  { skip: postgresPrograms() === undefined && "needs PostgreSQL" },
  async (t) => {
    const server = await PostgresServer.start();
    t.after(() => server.stop());
    writeFileSync(
      join(server.folder, "pg_hba.conf"),
      "host all app 127.0.0.1/32 scram-sha-256\nhost all postgres 127.0.0.1/32 trust\n",
    );
    server.query(
      "CREATE ROLE app LOGIN PASSWORD 'initial'; GRANT CREATE ON DATABASE postgres TO app; SELECT pg_reload_conf()",
    );
    const database: Database = {
      url: (log) => server.url(log).replace("postgres@", "app@"),
      async changePassword(password) {
        server.query(`ALTER ROLE app PASSWORD '${password}'`);
        server.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'");
      },
    };
    await rotateUnderLoad(database, "webIdentityEnv");
  },
);

it(
  "a MySQL password and container credentials rotate under load",
  { skip: lacksMysql("MySQL") },
  async () => {
    using folder = new TemporaryDirectory();
    await using server = await MariadbServer.start(folder.path, [], { program: PROGRAMS.MySQL });
    const url = (await server.createDatabase("initial", "app")).replace(":initial", "");
    const database: Database = {
      url: (log) => `${url}?prefix=${log}`,
      async changePassword(password) {
        await server.query("ALTER USER app@'127.0.0.1' IDENTIFIED BY ?", [password]);
        for (const { id } of await server.query(
          "SELECT id AS id FROM information_schema.processlist WHERE user = 'app'",
        ))
          await server.query(`KILL ${id}`).catch(({ code }) => assert.equal(code, "ER_NO_SUCH_THREAD"));
      },
    };
    await rotateUnderLoad(database, "containerEnv");
  },
);
