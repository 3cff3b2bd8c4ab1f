/** Seeded bugs in cancellation, involving failing handlers and `ctx.cancelSignal`. */

import type { Mutant } from "./mutant.ts";

const CANCELLATIONS = "packages/sdk/src/replay/attempt-cancellations.ts";
const RECEIPT = "packages/sdk/src/replay/once-cancellation.ts";

export const cancelMutants: readonly Mutant[] = [
  {
    name: "late-call-escapes-cancellation",
    theme: "cancels",
    breaks: "A call that was issued before a cancellation, but is recorded after it, is not cancelled.",
    file: "packages/engine/src/records/attempt-messages/call.ts",
    find: "wasIssuedBeforeCancel(row, command)",
    replace: "false",
  },
  {
    name: "wrapped-cancellation-retried",
    theme: "cancels",
    breaks: "An error that a library throws in place of the cancellation is retried.",
    file: CANCELLATIONS,
    find: 'if (step === undefined) return "final";',
    replace: 'if (step === undefined) return this.#lifecycle.isCancelDelivered ? undefined : "final";',
  },
  {
    name: "failure-before-cancellation-retried",
    theme: "cancels",
    breaks: "A handler that fails before its replay reaches the cancellation is retried.",
    file: CANCELLATIONS,
    find: 'if (step === undefined) return "final";',
    replace: 'if (step === undefined) return this.#lifecycle.isCancelDelivered ? "final" : undefined;',
  },
  {
    name: "unreached-undo-dropped",
    theme: "cancels",
    breaks: "A cancelled invocation completes without undoing a step that its replay did not reach.",
    file: CANCELLATIONS,
    find: "type === MessageType.Run ? hasNoUndo !== true : hasUndo === true",
    replace: "false",
  },
  {
    name: "cancellation-overtakes-replay",
    theme: "cancels",
    breaks:
      "A replay delivers the cancellation while the handler waits for a timer before its recorded steps.",
    file: CANCELLATIONS,
    find: "this.isHeld = !this.isEnding &&",
    replace: "this.isHeld = false &&",
  },
  {
    name: "pending-cancellation-rejects-undo",
    theme: "cancels",
    breaks: "A cancellation that arrives while the handler is not waiting rejects the first undo step.",
    file: CANCELLATIONS,
    find: "if (wasRejected) return lastId;\n    this.#receipt = undefined;",
    replace: "if (wasRejected) return lastId;",
  },
  {
    name: "race-loser-absorbs-cancellation",
    theme: "cancels",
    breaks: "The loser of a race absorbs a cancellation that arrives while the handler waits for a timer.",
    file: RECEIPT,
    find: '=== "sleep") ? "uncertain"',
    replace: '=== "sleep") ? "received"',
  },
  {
    name: "cancellation-thrown-twice",
    theme: "cancels",
    breaks: "A cancellation stays pending after the handler has caught it, and rejects the cleanup.",
    file: RECEIPT,
    find: "operation.exposed.onAwaited = this.#receive;",
    replace: "",
  },
  {
    name: "failure-crosses-cancellation",
    theme: "cancels",
    breaks: "An invocation backs off or pauses although its cancellation arrived during the failed attempt.",
    file: "packages/engine/src/rules/lifecycle/attempt-end.ts",
    find: "if (missedCancel(context, row, failure)) {",
    replace: "if (false) {",
  },
];
