/** Removes the parts of an SDK's message that depend on its language or clock. sdks/protocol/README.md lists them. */
import { MessageType, type Failure, type HeaderPair, type SdkMessage } from "@holdfast/protocol";

const COMPARED_METADATA: ReadonlySet<string> = new Set([
  "holdfast.abandoned-step",
  "holdfast.cancel-reason",
  "holdfast.code",
  "holdfast.may-have-happened",
  "holdfast.not-undone",
  "holdfast.outcome",
]);
const COMPARED_NAMES: ReadonlySet<string> = new Set(["CancelledError", "StepExhausted"]);
const TICKET = /^"[0-9a-f-]{36}(?:@.+)?"$/;
const NIL_TICKET = Buffer.from('"00000000-0000-0000-0000-000000000000"');

export function toPortableMessage(sent: SdkMessage): SdkMessage {
  const {
    callSite: _site,
    details: _details,
    ...rest
  } = sent as SdkMessage & { readonly callSite?: string; readonly details?: string };
  const message = rest as SdkMessage;
  return {
    ...message,
    ...("positions" in message && {
      positions: sortPairs(message.positions?.filter(([key]) => key !== "rules" && key !== "flags") ?? []),
    }),
    ...("wakeUpAt" in message && { wakeUpAt: 0 }),
    ...("invokeAt" in message && { invokeAt: 0 }),
    ...("failure" in message && { failure: toPortableFailure(message.failure) }),
    ...("result" in message &&
      message.result.kind === "failure" && {
        result: { kind: "failure", failure: toPortableFailure(message.result.failure) },
      }),
    ...(message.type === MessageType.ProposeRunCompletion &&
      message.result.kind === "value" &&
      TICKET.test(Buffer.from(message.result.value).toString()) && {
        result: { kind: "value", value: NIL_TICKET },
      }),
    ...(message.type === MessageType.Error && { message: "", stacktrace: "" }),
    ...("completions" in message && {
      completions: message.completions.toSorted((a, b) => a - b),
      signals: message.signals.toSorted((a, b) => a - b),
    }),
  } as SdkMessage;
}

function toPortableFailure({ code, metadata = [] }: Failure): Failure {
  const compared = metadata.filter(([key, value]) =>
    key === "holdfast.name" ? COMPARED_NAMES.has(value) : COMPARED_METADATA.has(key),
  );
  return { code, message: "", metadata: sortPairs(compared) };
}

function sortPairs(pairs: readonly HeaderPair[]): HeaderPair[] {
  return pairs.toSorted(([a], [b]) => Number(a > b) - Number(a < b));
}
