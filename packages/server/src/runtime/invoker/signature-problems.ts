/** Explains why an endpoint rejected a signature. The endpoint sends only a code, so none of its text reaches an operator. */

import type { IncomingHttpHeaders } from "node:http";

import { SIGNATURE_PROBLEM_HEADER, type SignatureProblem } from "@holdfast/protocol";

const EXPLANATIONS: Readonly<Record<SignatureProblem, string>> = {
  missing:
    "the request arrived without a signature. Check that this server has a key (`holdfast version --server`), and that proxies forward all headers",
  key: "the signing key is not trusted. To fix this, add this server's key to the endpoint's identityKeys (`holdfast version --server` shows the key)",
  authority:
    "the request's host is not in the endpoint's identityAuthorities. Add the host and port of the registered URL",
  mismatch:
    "the key is trusted, but the signature is invalid for the path or Host header that the endpoint received. If a framework removes " +
    "a path prefix, set the basePath option of fetchHandler to the whole path of the registered URL. Proxies must preserve the Host header",
  modified:
    "the signature or the body was modified in transit. Check that proxies and middleware pass requests unchanged",
  time: "the signature has expired or is dated in the future. Synchronize the clocks of the server and the endpoint",
  replay: "the endpoint has already received this request. Turn off retries in the proxy in front of it",
};

/** Returns the reason and the next action, or undefined if the response has no known code. */
export function explainSignatureProblem(headers: IncomingHttpHeaders): string | undefined {
  return Object.entries(EXPLANATIONS).find(([code]) => code === headers[SIGNATURE_PROBLEM_HEADER])?.[1];
}
