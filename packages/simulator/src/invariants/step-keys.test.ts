import { testInvariants, type WatchedWorld } from "../testing/watched-world.ts";

/** The first step of an invocation is executed with this idempotency key. */
function execute(w: WatchedWorld, id: string, idempotencyKey: string): void {
  w.world.attempt(id).run("charge");
  w.step("step-began", `${id}:1`, 1, { name: "charge", idempotencyKey });
  w.step("step-ended", `${id}:1`, 1);
}

function twoCalls(w: WatchedWorld, key: string): void {
  for (const as of ["may", "june"]) w.world.invoke("mail/send", { as });
  execute(w, "may", "first");
  execute(w, "june", key);
}

function killedAndRestarted(w: WatchedWorld, key: string): void {
  w.world.invoke("mail/send", { as: "order" });
  execute(w, "order", "first");
  w.world.must({ kind: "kill", id: "order" });
  const carryOver = { dropped: [], callees: [], inherited: { keys: { bases: [], steps: [] }, calls: [] } };
  w.world.must({
    kind: "restart",
    id: "order",
    newId: "again",
    fromCommand: 0,
    deployment: undefined,
    carryOver,
  });
  execute(w, "again", key);
}

testInvariants([
  {
    id: "EXT-4",
    holds: { "two calls have keys of their own": (w) => twoCalls(w, "second") },
    broken: { "a call has the key of another": (w) => twoCalls(w, "first") },
  },
  {
    id: "OPS-3",
    holds: { "an interrupted step keeps its key": (w) => killedAndRestarted(w, "first") },
    broken: { "an interrupted step gets a new key": (w) => killedAndRestarted(w, "second") },
  },
]);
