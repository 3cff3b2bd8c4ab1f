/** Runs an embedded replica of any checkout. Each message is answered with its state, after an optional event. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const [checkout, dir, log, ...subscribers] = process.argv.slice(2);
const load = (name) => import(pathToFileURL(join(checkout, "packages", name, "src/index.ts")).href);
const { event, handler, service } = await load("sdk");
const { Holdfast } = await load("server");
const paid = event("paid");
const handlers = subscribers.map((name) => [name, handler({ on: paid }, async () => name)]);
const engine = await Holdfast.open({
  dir,
  services: [service("shop", Object.fromEntries(handlers))],
  cluster: { log, takeOverAfter: "1m" },
  limits: { logSlowAfterMs: 60_000 },
});
process.once("disconnect", () => void engine.close());
async function respond({ emits }) {
  const { started = [] } = emits ? await engine.emit(paid, "") : {};
  const results = await Promise.all(started.map(({ invocationId }) => engine.handle(invocationId).attach()));
  const { isLeader, notReadyReason, leader, hasSuccessor } = engine.cluster;
  process.send({
    isLeader,
    hasSuccessor,
    isReady: notReadyReason === undefined,
    epoch: leader?.epoch,
    results,
  });
}
process.on("message", (message) => void respond(message));
process.send("open");
