import { testInvariants, WatchedWorld } from "../testing/watched-world.ts";

/** "mail" begins to execute a step. Then its attempt fails (`threw`) or is lost (`lost`). */
function cutOff(w: WatchedWorld, how: "threw" | "lost"): WatchedWorld {
  w.world.invoke("mail/send", { as: "mail" });
  const a = w.world.attempt("mail");
  a.run("step");
  w.step("step-began", "mail:1", 1);
  if (how === "threw") a.error("503");
  else w.world.lose("mail");
  w.world.advance(1_000);
  return w;
}

/** An object's handler ends while one of its steps goes on that was stopped at 0; the next call begins one at `elapsed`. */
function nextCall(w: WatchedWorld, how: "failed" | "killed", elapsed: number): void {
  for (const as of ["first", "second"]) w.world.invoke("cart/ada/add", { as });
  const a = w.world.attempt("first");
  a.run("step");
  w.step("step-began", "first:1", 1);
  w.step("step-stopped", "first:1", 1);
  if (how === "failed") a.return({ code: 500, message: "no" });
  else w.world.apply({ kind: "kill", id: "first" });
  w.step("step-began", "second:1", 1, { elapsed });
}

testInvariants([
  {
    id: "INV-5",
    holds: {
      "the last execution does not heed its signal, and had its time": (w) => {
        cutOff(w, "lost").step("step-stopped", "mail:1", 1);
        w.step("step-began", "mail:1", 2, { elapsed: 1_000 });
      },
      "the last execution was that of a process that has died": (w) => {
        cutOff(w, "lost").see({ kind: "handlers-died", process: 1 });
        w.step("step-began", "mail:1", 2, { process: 2 });
        w.step("step-began", "mail:2", 2, { process: 2 });
      },
      "the process of the last execution could not be reached": (w) => {
        cutOff(w, "lost").see({ kind: "divided" });
        w.step("step-began", "mail:1", 2, { process: 2 });
      },
    },
    broken: {
      "another process executes it beside the last": (w) => {
        cutOff(w, "lost").step("step-began", "mail:1", 2, { process: 2 });
      },
      "a newer attempt executes it beside the last": (w) => {
        cutOff(w, "lost").step("step-stopped", "mail:1", 1);
        w.step("step-began", "mail:1", 2, { elapsed: 999 });
      },
    },
  },
  {
    id: "EXT-1",
    holds: {
      "a step is executed again whose attempt was lost": (w) => {
        cutOff(w, "lost").step("step-ended", "mail:1", 1);
        w.step("step-began", "mail:1", 2);
      },
    },
    broken: {
      "a step is executed again because another one failed": (w) => {
        cutOff(w, "threw").step("step-ended", "mail:1", 1);
        w.step("step-began", "mail:1", 2);
      },
    },
  },
  {
    id: "SDK-4",
    holds: {
      "a step is taken back when it has ended": (w) => {
        w.step("step-began", "mail:1", 1);
        w.step("step-began", "mail:2", 1, { name: "another" });
        w.step("step-ended", "mail:1", 1, { execution: 1 });
        w.step("step-began", "mail:3", 1, { name: "undo step" });
      },
      "the last call's step had its time to stop": (w) => nextCall(w, "failed", 1_000),
      "the last call was killed": (w) => nextCall(w, "killed", 1),
    },
    broken: {
      "a step is taken back while it is executed": (w) => {
        w.step("step-began", "mail:1", 1);
        w.step("step-stopped", "mail:1", 1);
        w.step("step-began", "mail:2", 1, { name: "undo step", elapsed: 1_000_000 });
      },
      "a step of the last call is at work": (w) => nextCall(w, "failed", 999),
    },
  },
  {
    id: "SDK-6",
    holds: {
      "a step ends while its process stops": (w) => {
        w.step("step-began", "mail:1", 1);
        w.see({ kind: "handlers-stopping", process: 1 });
        w.step("step-ended", "mail:1", 1, { execution: 1 });
      },
    },
    broken: {
      "a step begins while its process stops": (w) => {
        w.see({ kind: "handlers-stopping", process: 1 });
        w.step("step-began", "mail:1", 1);
      },
    },
  },
  {
    id: "SDK-5",
    holds: {
      "an attempt that was given up goes on with its own tokens": (w) => {
        cutOff(w, "lost").step("step-began", "mail:2", 2, { fencingToken: 10 });
        w.step("step-began", "mail:3", 1, { fencingToken: 9 });
      },
    },
    broken: {
      "a later attempt gets the same token": (w) => {
        cutOff(w, "lost").step("step-began", "mail:2", 2, { fencingToken: 1 });
      },
      "an attempt that was given up gets a newer token": (w) => {
        cutOff(w, "lost").step("step-began", "mail:2", 2, { fencingToken: 10 });
        w.step("step-began", "mail:3", 1, { fencingToken: 11 });
      },
      "the next call for the key gets a smaller one": (w) => {
        for (const as of ["first", "second"]) w.world.invoke("cart/ada/add", { as });
        w.step("step-began", "first:1", 1, { fencingToken: 7 });
        w.world.attempt("first").return("done");
        w.step("step-began", "second:1", 1, { fencingToken: 5 });
      },
    },
  },
]);
