/** The package's entry point on Node: the portable exports, and the three functions that need Node. */
export * from "../portable-exports.ts";
export { aesGcmCodec } from "./aes-gcm-codec.ts";
export { serve } from "./serve.ts";
export { toNodeHandler } from "./to-node-handler.ts";
