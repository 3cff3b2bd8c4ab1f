/** Write durable handlers for Holdfast, with the rules of Holdfast 1.0. */
import type { AesGcmCodecOptions, NodeHandler, ServedEndpoint, ServeOptions } from "../node-options.ts";
import type { ValueCodec } from "../replay/environment.ts";

export * from "./portable-exports.ts";

// On Node, package.json resolves to another entry point, which implements the functions below. They are also declared here,
// because with "moduleResolution": "bundler" TypeScript reads this entry point's types regardless of the target runtime.

/** Serves handlers to a Holdfast server. Node only. On other runtimes, use `fetchHandler`. */
export declare function serve(options: ServeOptions): Promise<ServedEndpoint>;
/** Creates a codec that encrypts every value with AES-256-GCM. Node only. */
export declare function aesGcmCodec(options: AesGcmCodecOptions): ValueCodec;
/** Converts a fetch handler to a request listener for Node HTTP servers, including Express and Fastify. Node only. */
export declare function toNodeHandler(handle: (request: Request) => Promise<Response>): NodeHandler;
