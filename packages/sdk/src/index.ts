/** Write durable handlers for Holdfast. */
import type { AesGcmCodecOptions, NodeHandler, ServedEndpoint, ServeOptions } from "./node-options.ts";
import type { ValueCodec } from "./replay/environment.ts";

export * from "./portable-exports.ts";

// On Node, package.json leads to another entry, which implements these two functions. Compilers with "moduleResolution":
// "bundler" read the types of this entry, whatever runtime the program is for.

/** Serves handlers to a Holdfast server. Node only; elsewhere use `fetchHandler`. */
export declare function serve(options: ServeOptions): Promise<ServedEndpoint>;
/** Makes a codec that encrypts every value with AES-256-GCM. Node only. */
export declare function aesGcmCodec(options: AesGcmCodecOptions): ValueCodec;
/** Turns a fetch handler into a request listener of Node's HTTP servers, for Express and Fastify. On Node only. */
export declare function toNodeHandler(handle: (request: Request) => Promise<Response>): NodeHandler;
