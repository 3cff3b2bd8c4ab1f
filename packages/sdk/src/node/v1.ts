/** The entry point `holdfast/v1` on Node: the portable exports, and the three functions that need Node. */
import { withStrictOptions } from "@holdfast/protocol";

import { aesGcmCodec as baseAesGcmCodec } from "./aes-gcm-codec.ts";
import { serve as baseServe } from "./serve.ts";

export * from "../v1/portable-exports.ts";
export { toNodeHandler } from "./to-node-handler.ts";

/** Creates a codec that encrypts every value with AES-256-GCM. */
export const aesGcmCodec: typeof baseAesGcmCodec = /* @__PURE__ */ withStrictOptions(baseAesGcmCodec);
/** Serves handlers to a Holdfast server. */
export const serve: typeof baseServe = /* @__PURE__ */ withStrictOptions(baseServe);
