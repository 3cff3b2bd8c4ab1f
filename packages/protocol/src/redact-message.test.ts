import assert from "node:assert/strict";
import { test } from "node:test";

import {
  messageWithDetails,
  redactAttemptError,
  redactFailureMessage,
  redactMessage,
} from "./redact-message.ts";

const HEADER = "The code of a/b no longer matches the journal of inv_1, at command 1.";

test("the details of an error are hidden, and the rest of its message is kept", () => {
  const error = { code: 690, message: "cannot decode the recorded value as T: at /due: wrong" };
  assert.equal(redactAttemptError({ ...error, details: "secret" }), `${error.message} (details hidden)`);
  assert.equal(messageWithDetails({ ...error, details: "" }), error.message);
  assert.match(messageWithDetails({ ...error, details: "secret" }), /secret$/);
});

test("the code decides, whatever the wording is", () => {
  for (const [code, message, redacted] of [
    [570, "secret != other", "The code no longer matches the journal"],
    [690, 'step "a: b": PauseError: new wording: secret', 'step "a: b": PauseError: new wording'],
  ] as const)
    assert.equal(redactAttemptError({ code, message }), `${redacted} (details hidden)`);
  const metadata = [["holdfast.code", "input-invalid"]] as const;
  assert.equal(redactFailureMessage({ code: 400, message: "bad: secret", metadata }), "bad (details hidden)");
  assert.equal(
    redactMessage("Paused after 3 failed attempts: secret", "journal-mismatch"),
    "Paused after 3 failed attempts: The code no longer matches the journal (details hidden)",
  );
});

test("a message of an earlier release is redacted without a code, also if it was wrapped or flattened", () => {
  for (const message of [
    `${HEADER}\n  difference in value: recorded {\n"a": "secret"}, now 1\nLikely cause: none`,
    `${HEADER} difference in headers: recorded [["a","secret"]], now []`,
    'the code is incompatible with the journal. parameter: recorded "secret", now 1',
    "the order failed: invalid input for shop/order: received secret",
    'invalid value for signal "a: b": parsing time "secret"',
    'promise "paid" does not fit its schema: secret',
    'The input of "shop/order" does not match its schema: at /secret: wrong',
    "PauseError: the result does not match the handler's output schema: secret",
    "the input of a/b was accepted earlier, and the current schema rejects it: secret. Change the schema",
    "2 of the 2 events in the batch are invalid. Correct the schema. Cause: secret",
    "the input cannot be decoded: Error: secret",
    'ValueDecodeError: The stored value is not JSON in UTF-8 (cause: "secret" is not valid JSON)',
    'cannot decode the recorded input of a/b as main.T; deploy a matching type: parsing time "secret"',
    'result["secret@example.com"].f: a function cannot be stored in the journal',
    'result of ctx.run("a").secret[1].get("secret: (").f: a function cannot be stored in the journal',
    'step "a": UnstorableValueError: result["secret…. The step has already run',
    'Error: failed (cause: {"card":"secret"})',
    "panic: a value of type main.order: {secret}",
    'UsageError: ctx.sleep: "a \\"secret" is not a duration. Use a number',
    'UsageError: The options of ctx.run must be an object, but got "secret".',
    '"secret" is not an awakeable id',
    "Found a mismatch between the code paths taken during the previous execution. secret",
    "[400] request could not be decoded into handler input type: secret",
    "Unable to parse an input argument. input_value='secret'",
  ]) {
    const redacted = redactMessage(message);
    assert.doesNotMatch(redacted, /secret/);
    assert.equal(redactMessage(redacted), redacted);
  }
});

test("a handler's own message, and a difference that is not in a payload, are not changed", () => {
  for (const [message, code] of [
    ["Error: card declined: insufficient funds", "handler-error"],
    ["TypeError: fetch failed (cause: connect ECONNREFUSED 127.0.0.1:1)", "handler-error"],
    ['Error: expected a card, but got "cash"', "handler-error"],
    ["panic: no stock", "handler-error"],
    ["UnstorableValueError: error.data: a function cannot be stored in the journal", "handler-error"],
    [`${HEADER}\n  difference in key: recorded ada, now bob`, "journal-mismatch"],
  ] as const)
    assert.equal(redactMessage(message, code), message);
});
