import { testInvariants, type WatchedWorld } from "../testing/watched-world.ts";

/** "parent" has called "callee", and another one has nothing to do with either. */
function family(w: WatchedWorld): void {
  w.world.invoke("mail/send", { as: "parent" });
  w.world.attempt("parent").call("mail/send", { as: "callee" });
  w.world.invoke("mail/send", { as: "other" });
}

/** The answer to an operator says that these invocations were restarted. */
function restarted(w: WatchedWorld, ...ids: readonly string[]): void {
  const body = JSON.stringify({ restarted: ids.map((id) => ({ id, newInvocationId: `${id} again` })) });
  w.client({ verb: "bulk" }, { body });
}

/** "order" has reserved and failed to charge, and then undone its reservation. Its restart keeps the commands up to this one. */
function restartFrom(w: WatchedWorld, fromCommand: number): void {
  w.world.invoke("mail/send", { as: "order" });
  const attempt = w.world.attempt("order");
  const failure = { code: 500, message: "declined" };
  attempt.propose(attempt.run("look"), "1");
  attempt.propose(attempt.run("reserve"), "1");
  attempt.propose(attempt.run("charge"), failure);
  attempt.propose(attempt.run("undo reserve"), "1");
  attempt.return(failure);
  w.world.must({ kind: "restart", id: "order", newId: "again", fromCommand, deployment: undefined });
}

function killedAndRestarted(w: WatchedWorld, id: string): void {
  family(w);
  w.world.must({ kind: "kill", id: "parent" });
  restarted(w, id);
}

testInvariants([
  {
    id: "OPS-4",
    holds: { "another one is restarted": (w) => killedAndRestarted(w, "other") },
    broken: {
      "a callee that was killed with its caller is restarted": (w) => killedAndRestarted(w, "callee"),
    },
  },
  {
    id: "OPS-2",
    holds: { "it begins before what was undone": (w) => restartFrom(w, 1) },
    broken: {
      "it keeps what was undone": (w) => restartFrom(w, 2),
      "it keeps the failure": (w) => restartFrom(w, 3),
    },
  },
  {
    id: "OPS-1",
    holds: {
      "a caller is restarted without its callee": (w) => {
        family(w);
        restarted(w, "parent", "other");
      },
    },
    broken: {
      "a callee is restarted beside its caller": (w) => {
        family(w);
        restarted(w, "callee", "parent");
      },
    },
  },
]);
