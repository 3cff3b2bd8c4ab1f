/** Renews the TLS files of each log backend and outbox database. Every server requires a client certificate. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { chownSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { describeError } from "@holdfast/protocol";
import {
  makeCertificate,
  natsProgram,
  NatsServers,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { createOutboxConnection, readOutboxAddress } from "../../ingress/outbox/outbox-connection.ts";
import { openSharedLog } from "./shared-log-backend.ts";
import { openLogWithRetries } from "./shared-log-setup.ts";

/** The driver prints its warning only once in a process, so the listener covers all tests. */
const warnings: string[] = [];
process.on("warning", ({ message }) => void (message.includes("SSL") && warnings.push(message)));

const NAMES = ["ca", "cert", "key"] as const;
type Files = Record<(typeof NAMES)[number], string>;
type Backend = {
  /** Returns the URL with the client's files in this directory. */
  url(directory: string): string;
  restart(files: Files): Promise<void>;
};

/** Returns the files of a server and a client, which trust only a new authority. */
function issue(name: string): Record<"server" | "client" | "expired", Files> {
  const issuer = makeCertificate({ names: [name] });
  const [server, client] = [["localhost", "127.0.0.1"], ["client"]].map((names) => {
    const { cert, key } = makeCertificate({ names, issuer });
    return { ca: issuer.cert, cert, key };
  });
  const [validFrom, validUntil] = [new Date("2020-01-01"), new Date("2021-01-01")];
  const { cert, key } = makeCertificate({ names: ["client"], issuer, validFrom, validUntil });
  return { server, client, expired: { ca: issuer.cert, cert, key } };
}

function write(directory: string, files: Partial<Files>): void {
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(directory, name), text, { mode: 0o600 });
}

function temporaryDirectory(t: TestContext): TemporaryDirectory {
  const folder = new TemporaryDirectory();
  t.after(() => folder[Symbol.dispose]());
  return folder;
}

const fileOptions = (directory: string): string =>
  NAMES.map((name) => `${name}=${join(directory, name)}`).join("&");

async function startPostgres(t: TestContext, initial: Files): Promise<Backend> {
  const server = await PostgresServer.start();
  t.after(() => server.stop());
  for (const setting of ["ssl = on", ...NAMES.map((name) => `ssl_${name}_file = '${name}'`)])
    server.query(`ALTER SYSTEM SET ${setting}`);
  writeFileSync(
    join(server.folder, "pg_hba.conf"),
    "hostssl all all 127.0.0.1/32 trust clientcert=verify-ca\n",
  );
  const restart = async (files: Files): Promise<void> => {
    await server.kill();
    write(server.folder, files);
    const { uid, gid } = statSync(server.folder);
    for (const name of NAMES) chownSync(join(server.folder, name), uid, gid);
    await server.start();
  };
  await restart(initial);
  return {
    url: (path) =>
      `${server.url()}?sslmode=require&sslrootcert=${path}/ca&sslcert=${path}/cert&sslkey=${path}/key`,
    restart,
  };
}

async function startMariadb(t: TestContext, initial: Files): Promise<Backend> {
  const folder = new TemporaryDirectory();
  write(folder.path, initial);
  const server = await MariadbServer.start(
    folder.path,
    NAMES.map((name) => `--ssl-${name}=${folder.file(name)}`),
  );
  t.after(() => server.kill().then(() => folder[Symbol.dispose]()));
  const url = await server.createDatabase("secret", "log");
  await server.query("ALTER USER log@'127.0.0.1' REQUIRE X509");
  return {
    url: (directory) => `${url}?${fileOptions(directory)}`,
    restart: (files) => (write(folder.path, files), server.restart()),
  };
}

async function startNats(t: TestContext, initial: Files): Promise<Backend> {
  const folder = temporaryDirectory(t);
  write(folder.path, initial);
  const paths = NAMES.map((name) => `${name}_file: "${folder.file(name)}"`);
  const servers = await NatsServers.start(1, { settings: [`tls { ${paths.join(", ")}, verify: true }`] });
  t.after(() => servers.stop());
  const [server] = servers.all;
  return {
    url: (directory) => `tls://${server.address}?${fileOptions(directory)}`,
    async restart(files) {
      await server.stop();
      write(folder.path, files);
      await server.start();
    },
  };
}

/** Returns a function that replaces the files as Kubernetes does, by changing one symbolic link. */
function mountSecret(folder: TemporaryDirectory): (files: Partial<Files>) => void {
  let version = 0;
  for (const name of NAMES) symlinkSync(join("..data", name), folder.file(name));
  return (files) => {
    const directory = folder.make(`..${++version}`);
    write(directory, files);
    symlinkSync(directory, folder.file("..next"));
    renameSync(folder.file("..next"), folder.file("..data"));
    rmSync(folder.file(`..${version - 1}`), { recursive: true, force: true });
  };
}

const BACKENDS = [
  {
    name: "PostgreSQL",
    start: startPostgres,
    hasOutbox: true,
    skip: postgresPrograms() === undefined && "needs PostgreSQL",
  },
  { name: "MariaDB", start: startMariadb, hasOutbox: true, skip: lacksMariadb() },
  {
    name: "NATS",
    start: startNats,
    hasOutbox: false,
    skip: natsProgram() === undefined && "needs nats-server",
  },
];

for (const { name, start, hasOutbox, skip } of BACKENDS)
  describe(name, { skip, concurrency: true }, () => {
    it("a new connection uses the renewed files, or the previous ones during the renewal", async (t) => {
      const [first, second, third] = ["first", "second", "third"].map(issue);
      await using opened = new AsyncDisposableStack();
      const backend = await start(t, first.server);
      const folder = temporaryDirectory(t);
      const mount = mountSecret(folder);
      mount(first.client);
      const url = backend.url(folder.path);
      const store = opened.adopt(await openSharedLog(url), (each) => each.close());
      const requests: Array<() => Promise<unknown>> = [
        () => store.put(1, Buffer.from("a")),
        () => store.range(),
      ];
      if (hasOutbox) {
        const outbox = opened.adopt(await createOutboxConnection(readOutboxAddress(url, "outbox")), (each) =>
          each.close(),
        );
        requests.push(() => outbox.query("SELECT 1"));
      }
      const expectResult = async (expected: RegExp): Promise<void> => {
        let result = "";
        for (const request of requests)
          await until(
            async () => expected.test((result = await request().then(() => "ok", describeError))),
            () => `${expected}, but the last result was: ${result}`,
            { pauseMs: 100 },
          );
      };
      await expectResult(/^ok$/);

      for (const files of [{}, { ca: "", cert: first.client.cert, key: second.client.key }]) {
        mount(files);
        await backend.restart(first.server);
        await expectResult(/^ok$/);
      }

      mount({ ...second.client, key: first.client.key });
      await backend.restart(second.server);
      await expectResult(
        /previous TLS files are still in use, because .*cert and .*key cannot be used: the key does not match/,
      );
      mount(second.client);
      await expectResult(/^ok$/);

      await backend.restart(third.server);
      await expectResult(/unable to verify|self.signed/);
      write(folder.path, third.expired);
      await expectResult(/^[^\n]*expired[^\n]*$/);
      write(folder.path, third.client);
      await expectResult(/^ok$/);
    });

    it("a start waits for a renewal in progress, and fails with a hint if the files stay unusable", async (t) => {
      const { server, client } = issue("authority");
      const backend = await start(t, server);
      const rsaKey = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({
        type: "pkcs8",
        format: "pem",
      });
      const open = (directory: string, warn: (message: string) => void) =>
        openLogWithRetries({ url: backend.url(directory), log: { warn } }, (store) => store.close());
      for (const [files, problem] of [
        [{ ca: client.ca, cert: client.cert }, /ENOENT/],
        [{ ...client, ca: "" }, /ca cannot be used: the certificate file is incomplete/],
        [{ ...client, ca: client.ca.slice(0, 100) }, /certificate file is incomplete/],
        [{ ...client, key: client.key.slice(0, 100) }, /key file is incomplete/],
        [{ ...client, key: server.key }, /key does not match/],
        [{ ...client, key: rsaKey }, /key does not match/],
      ] as const) {
        const { path } = temporaryDirectory(t);
        write(path, files);
        let warning = "";
        await open(path, (message) => ((warning = message), write(path, client)));
        assert.match(warning, problem);
      }
      await assert.rejects(
        open(temporaryDirectory(t).path, () => undefined),
        { code: "config-invalid", message: /ENOENT/, hint: /TLS files/ },
      );
    });
  });

it(
  "sslmode=require verifies without a warning, and the hints name the option",
  { skip: BACKENDS[0].skip },
  async (t) => {
    const { server, client } = issue("authority");
    const backend = await startPostgres(t, server);
    const { path } = temporaryDirectory(t);
    write(path, client);
    const url = backend.url(path);
    const withoutCa = url.replace(/&sslrootcert=[^&]*/, "");
    await assert.rejects(openSharedLog(withoutCa), {
      code: "config-invalid",
      hint: /sslmode=require also verifies/,
    });
    for (const query of ["", `?password-file=${path}/ca`])
      await assert.rejects(openSharedLog(url.replace(/\?.*/, query)), {
        code: "config-invalid",
        hint: /add sslmode=verify-full/,
      });
    await (await openSharedLog(withoutCa.replace("require", "no-verify"))).close();
    assert.deepEqual(warnings, []);
  },
);
