/** Implements `ctx.stream`. */
import { MessageType } from "@holdfast/protocol";

import { STREAM_OPTION_KEYS } from "../definition/option-names.ts";
import { checkOptionNames } from "../replay/option-warnings.ts";
import type { Session } from "../replay/session.ts";
import { itemEncoder, streamAddress } from "../replay/stream-address.ts";
import type { StreamOptions, StreamWriter } from "../stream-types.ts";

const INSIDE_STEP =
  "Write through the step's argument: ctx.run(name, (step) => step.stream(name).write(item)).";

export function createStreamWriter(session: Session, name: string, options?: StreamOptions): StreamWriter {
  checkOptionNames(session, options, STREAM_OPTION_KEYS, "ctx.stream");
  const address = streamAddress(session.start, name, options);
  const encode = itemEncoder(session.values, address);
  const write = (item: unknown): void => {
    let bytes: Uint8Array;
    try {
      session.assertOutsideStep("ctx.stream", INSIDE_STEP);
      bytes = encode(item);
    } catch (error) {
      // The caller may be an event listener, where an exception would end the process. It may belong to any running step.
      return session.failWith(error, true);
    }
    session.issue({ type: MessageType.WriteStream, ...address, items: [bytes] }, write);
  };
  return { write };
}
