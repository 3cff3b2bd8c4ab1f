/** Tests a server with TLS certificates from a private authority, with the CLI and with handlers that also use TLS. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { connect as connectTcp, type AddressInfo } from "node:net";
import { after, before, describe, it } from "node:test";
import { createServer as createTlsServer, type Server } from "node:tls";

import { serve, service } from "@holdfast/sdk";
import { EngineProcess, holdfast, makeCertificate, TemporaryDirectory, until } from "@holdfast/testkit";

const authority = makeCertificate({ names: ["authority"] });
const greeter = service("greeter", { greet: async (_ctx, name: string) => `hello ${name}` });

describe("a server with a certificate from a private authority", () => {
  const folder = new TemporaryDirectory();
  const [certFile, keyFile, authorityFile] = ["tls.crt", "tls.key", "authority.crt"].map((name) =>
    folder.file(name),
  ) as [string, string, string];
  const environment = { NODE_EXTRA_CA_CERTS: authorityFile };
  let engine: EngineProcess;
  let handlers: Awaited<ReturnType<typeof serve>>;
  let front: Server;

  const renew = (names: readonly string[], validUntil?: Date): void => {
    const issued = makeCertificate({ names, issuer: authority, ...(validUntil && { validUntil }) });
    writeFileSync(certFile, issued.cert);
    writeFileSync(keyFile, issued.key);
  };
  const run = (words: readonly string[], trusted = environment) => {
    const urls = { HOLDFAST_ADMIN_URL: engine.adminUrl, HOLDFAST_INGRESS_URL: engine.ingressUrl };
    return holdfast(words, { environment: { ...trusted, ...urls } });
  };

  before(async () => {
    writeFileSync(authorityFile, authority.cert);
    renew(["127.0.0.1"]);
    handlers = await serve({ services: [greeter], port: 0 });
    const { cert, key } = makeCertificate({ names: ["localhost"], issuer: authority });
    front = createTlsServer({ cert, key }, (socket) => {
      const inner = connectTcp(handlers.port, "127.0.0.1");
      socket.on("error", () => inner.destroy()).pipe(inner);
      inner.on("error", () => socket.destroy()).pipe(socket);
    });
    await new Promise<void>((resolve) => front.listen(0, "127.0.0.1", resolve));
    const files = { certFile, keyFile };
    const settings = Object.fromEntries(
      ["ingress", "admin"].flatMap((port) =>
        Object.entries(files).map(([name, path]) => [`${port}.tls.${name}`, path]),
      ),
    );
    engine = await EngineProcess.start({ data: folder.file("data"), settings, environment });
  });
  after(async () => {
    await engine.kill();
    front.close();
    await handlers.close();
    folder[Symbol.dispose]();
  });

  it("registers and calls handlers that also use TLS", async () => {
    const url = `https://localhost:${(front.address() as AddressInfo).port}`;
    const registered = await run(["deployments", "register", url]);
    assert.equal(registered.code, 0, registered.stderr);
    const called = await run(["call", "greeter/greet", '"Ada"']);
    assert.equal(called.stdout.trim(), '"hello Ada"', called.stderr);
  });

  it("is rejected with a hint if the client does not trust the authority", async () => {
    const { code, stderr } = await run(["health"], { NODE_EXTRA_CA_CERTS: "" });
    assert.equal(code, 5);
    assert.match(stderr, /No response from https:.*\n.*NODE_EXTRA_CA_CERTS=FILE/);
  });

  it("reloads a new certificate without a restart, and warns when it expires soon", async () => {
    renew(["127.0.0.1"], new Date(Date.now() + 600_000));
    const { stdout } = await until(async () => {
      const health = await run(["health", "--json"]);
      return health.stdout.includes("certificate-ends") && health;
    });
    assert.match(stdout, /tls\.crt expires in /);
    renew(["elsewhere.example"]);
    const { stderr } = await until(async () => {
      const health = await run(["health"]);
      return health.code === 5 && health;
    });
    assert.match(stderr, /altnames.*\n.*Use a host name that is listed in the certificate/);
  });
});
