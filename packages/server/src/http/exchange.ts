/**
 * A request and its response as the rest of the server sees them: Node's, or those of a plain connection. Only what both have in
 * common may be used.
 */

import type { IncomingMessage, ServerResponse } from "node:http";

import type { PlainRequest } from "./plain-request.ts";
import type { PlainResponse } from "./plain-response.ts";

/** What a server of a cluster says of a request that it has passed on to the leader. */
export type Forwarded = {
  /** Address of who sent it. */
  readonly client?: string | undefined;
  /** The same each time the request is passed on. */
  readonly requestId: string;
  /** It was passed on before, and may have been carried out. */
  readonly isRepeated: boolean;
};

export type HttpRequest = (IncomingMessage | PlainRequest) & { readonly forwarded?: Forwarded };
/** A response whose head and body are sent together. */
export type WholeResponse = Pick<PlainResponse, keyof PlainResponse>;
export type HttpResponse = (ServerResponse & { refusal?: string }) | WholeResponse;

export type HttpHandler = (req: HttpRequest, res: HttpResponse) => void;
