/**
 * Runs the application of the upgrade tests as an embedded replica, behind the routes that `shop-load.ts` uses. It prints the
 * addresses of those routes and of its admin API.
 *
 *     node shop-replica.ts CHECKOUT OPTIONS
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

import { ledger, mail, order } from "./shop-services.ts";

const UNAVAILABLE = new Set(["not-ready", "shutting-down", "outcome-unknown"]);

const [checkout = "", options = ""] = process.argv.slice(2);
const entry = pathToFileURL(join(checkout, "packages/server/src/index.ts"));
const { Holdfast } = await import(entry.href);
const engine = await Holdfast.open({
  ...JSON.parse(options),
  services: [mail, ledger, order],
  console: { port: 0 },
});

async function respond(path: string, input: string, idempotencyKey: string | undefined): Promise<unknown> {
  const [, first, key = "", third, last = ""] = path.split("/");
  if (path === "/mail/deliver") return engine.call(mail.deliver, input, { idempotencyKey });
  if (path === "/mail/deliver/send") return (await engine.send(mail.deliver, input)).invocationId;
  if (first === "ledger" && third === "add") return engine.call(ledger.add, key, input, { idempotencyKey });
  if (first === "ledger") return engine.call(ledger.read, key, undefined);
  if (first === "order") return engine.workflow(order, key).submit(input);
  if (key === "promises") return engine.promise(order, last, "paid").resolve(input);
  return engine.workflow(order, last).attach();
}

async function serve(req: IncomingMessage, res: ServerResponse): Promise<void> {
  try {
    const input = JSON.parse((await text(req)) || "null");
    res.end(JSON.stringify(await respond(req.url ?? "", input, req.headers["idempotency-key"] as string)));
  } catch (error) {
    const { code = "" } = error as { code?: string };
    res.writeHead(UNAVAILABLE.has(code) ? 503 : 500).end(`${code}: ${String(error)}`);
  }
}

const server = createServer((req, res) => void serve(req, res)).listen(0, "127.0.0.1");
await once(server, "listening");
// Exit only when the output is complete, because it lists the executed steps.
process.once("SIGTERM", () => void engine.close().then(() => process.stdout.write("", () => process.exit())));
console.log(`listening http://127.0.0.1:${(server.address() as AddressInfo).port} ${engine.consoleUrl}`);
