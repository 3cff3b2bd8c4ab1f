/** Defines the verbs that coverage counts. Each verb is an SDK operation or an important variant of one. */

import type { AfterSend, CallNode, ListNode, Node, RunNode, SendNode, Settler } from "./program.ts";

export const VERBS = [
  "run-value",
  "run-large",
  "run-flaky",
  "run-retried",
  "run-retry-after",
  "run-exhausted",
  "run-hopeless",
  "run-terminal",
  "run-timeout",
  "run-slow",
  "run-deaf",
  "run-undo",
  "sleep-short",
  "sleep-long",
  "sleep-over",
  "sleep-until",
  "call-service",
  "call-object",
  "call-object-lazy",
  "call-object-shared",
  "call-workflow",
  "call-workflow-shared",
  "call-idempotent",
  "call-headers",
  "call-id",
  "call-cancelled",
  "call-deadlock",
  "send-service",
  "send-object",
  "send-workflow",
  "send-delayed",
  "send-id",
  "send-headers",
  "send-cancelled",
  "reschedule",
  "cancel",
  "cancel-self",
  "attach",
  "attach-address",
  "attach-unknown",
  "attach-deadlock",
  "output",
  "output-unknown",
  "awakeable",
  "awakeable-rejected",
  "awakeable-outside",
  "awakeable-timeout",
  "resolve-awakeable",
  "reject-awakeable",
  "signal",
  "signal-timeout",
  "signal-race",
  "send-signal",
  "promise-await",
  "promise-get",
  "promise-outside",
  "promise-timeout",
  "promise-peek",
  "promise-resolve",
  "promise-reject",
  "state-get",
  "state-set",
  "state-clear",
  "state-clear-all",
  "state-keys",
  "increment",
  "date",
  "random",
  "uuid",
  "log",
  "about",
  "default",
  "all",
  "race",
  "any",
  "all-settled",
  "overlap",
  "loop",
  "try-catch",
  "try-finally",
  "throw-ordinary",
  "throw-retryable",
  "throw-pause",
  "throw-terminal",
  "unstable",
  "undo",
] as const;

/** Verbs that only the "cancels" and "callees" themes generate. Coverage does not require them. */
type CancelVerb =
  | "throw-always"
  | "throw-on-replay"
  | "error-wrapped"
  | "cancel-signal"
  | "late-wait"
  | "cleanup"
  | "recorded-race";

/** Verbs that only the "streams" theme generates. Coverage does not require them. */
type StreamVerb =
  | "stream"
  | "run-stream"
  | `list-${ListNode["op"]}`
  | "emit"
  | "wait-for"
  | "wait-for-timeout";

/** The verb that only the "commits" theme generates. Coverage does not require it. */
type CommitVerb = "run-asks";

export type Verb = (typeof VERBS)[number] | CancelVerb | StreamVerb | CommitVerb;

/** A sleep or delay of at least this duration ends the attempt. */
export const LONG_MS = 3_600_000;

/** Returns the verbs that a node itself issues, in order. The verbs of its children are not included. */
export function verbsOf(node: Node): readonly Verb[] {
  switch (node.kind) {
    case "run":
      return runVerbs(node);
    case "sleep":
      if (node.until === true) return ["sleep-until"];
      return [node.ms < 0 ? "sleep-over" : node.ms >= LONG_MS ? "sleep-long" : "sleep-short"];
    case "call":
      return callVerbs(node);
    case "send":
      return sendVerbs(node);
    case "foreign":
      return [node.ask === "attach" ? "attach-unknown" : "output-unknown"];
    case "deadlock":
      return [node.by === "call" ? "call-deadlock" : "attach-deadlock"];
    case "awakeable":
      return [...waitVerbs("awakeable", node), ...settledHere(node.by, settleAwakeable(node.reject))];
    case "settle-awakeable":
      return [settleAwakeable(node.reject)];
    case "signal":
      return [node.timeoutMs !== 0 ? "signal-timeout" : "signal", ...settledHere(node.by, "send-signal")];
    case "signal-race":
      return ["signal-race", ...settledHere(node.by, "send-signal")];
    case "promise-wait":
      return promiseWaitVerbs(node);
    case "promise-touch":
      return [node.touch === "peek" ? "promise-peek" : settlePromise(node.name)];
    case "state":
      return [`state-${node.op}`];
    case "read":
      return [node.what];
    case "branches":
      return [node.join];
    case "try":
      return [
        ...(node.rescue === undefined ? [] : (["try-catch"] as const)),
        ...(node.always === undefined ? [] : (["try-finally"] as const)),
      ];
    case "throw":
      return [`throw-${node.error}`];
    case "broken":
      return ["throw-always"];
    case "flicker":
      return ["throw-on-replay"];
    case "library":
      return [node.errors === "wraps" ? "error-wrapped" : "cancel-signal"];
    case "list":
      return [`list-${node.op}`];
    case "wait-for":
      return [node.timeoutMs === 0 ? "wait-for" : "wait-for-timeout"];
    case "stream":
    case "emit":
    case "cancel-self":
    case "send-signal":
    case "increment":
    case "overlap":
    case "late-wait":
    case "cleanup":
    case "recorded-race":
    case "loop":
    case "unstable":
      return [node.kind];
  }
}

function runVerbs({ plan, undo, deaf, writes }: RunNode): readonly Verb[] {
  const verbs: Verb[] = [`run-${plan}`];
  if (deaf === true) verbs.push("run-deaf");
  if (undo !== undefined) verbs.push("run-undo");
  if (writes !== undefined) verbs.push("run-stream");
  return verbs;
}

function callVerbs(node: CallNode): readonly Verb[] {
  const { target } = node.program;
  const verbs: Verb[] = [];
  if (target.service === "plain") verbs.push("call-service");
  else if (target.service === "flow")
    verbs.push(target.handler === "run" ? "call-workflow" : "call-workflow-shared");
  else verbs.push(OBJECT_CALLS[target.handler]);
  if (node.idempotencyKey !== undefined) verbs.push("call-idempotent");
  if (node.headers) verbs.push("call-headers");
  if (node.askId || node.cancel) verbs.push("call-id");
  if (node.cancel) verbs.push("cancel", "call-cancelled");
  return verbs;
}

const OBJECT_CALLS = {
  go: "call-object",
  pull: "call-object-lazy",
  strict: "call-object",
  look: "call-object-shared",
} as const;

function sendVerbs(node: SendNode): readonly Verb[] {
  const { service } = node.program.target;
  const verbs: Verb[] = [SENDS[service]];
  if (node.delayMs !== 0) verbs.push("send-delayed");
  if (node.id !== undefined) verbs.push("send-id");
  if (node.headers) verbs.push("send-headers");
  return [...verbs, ...node.after.map((after) => AFTER_SEND[after])];
}

const SENDS = { plain: "send-service", thing: "send-object", flow: "send-workflow" } as const;
const AFTER_SEND: Readonly<Record<AfterSend, Verb>> = {
  attach: "attach",
  "attach-address": "attach-address",
  output: "output",
  cancel: "send-cancelled",
  "cancel-by-id": "cancel",
  reschedule: "reschedule",
};

function waitVerbs(
  wait: "awakeable",
  node: { readonly by: Settler; readonly reject: boolean; readonly timeoutMs: number },
): readonly Verb[] {
  const verbs: Verb[] = [node.reject ? `${wait}-rejected` : wait];
  if (node.by === "outside") verbs.push(`${wait}-outside`);
  if (node.timeoutMs !== 0) verbs.push(`${wait}-timeout`);
  return verbs;
}

function promiseWaitVerbs(node: Extract<Node, { kind: "promise-wait" }>): readonly Verb[] {
  const verbs: Verb[] = [`promise-${node.how}`];
  if (node.by === "outside") verbs.push("promise-outside");
  if (node.timeoutMs !== 0) verbs.push("promise-timeout");
  return [...settledHere(node.by, settlePromise(node.name)), ...verbs];
}

function settledHere(by: Settler, verb: Verb): readonly Verb[] {
  return by === "self" ? [verb] : [];
}

function settleAwakeable(reject: boolean): Verb {
  return reject ? "reject-awakeable" : "resolve-awakeable";
}

function settlePromise(name: string): Verb {
  return name.startsWith("broken") ? "promise-reject" : "promise-resolve";
}
