/** Prevents the registration of an endpoint with a server that would ignore some of its options. */
import { NEGOTIATED_OPTIONS, type EndpointManifest } from "@holdfast/protocol";

/** Returns the body of the rejection, if there is one. `accepted` is the value of `ACCEPTS_OPTIONS_HEADER`. */
export function rejectOlderServer(
  { services }: EndpointManifest,
  accepted: string,
): { readonly message: string } | undefined {
  const fields = accepted.split(",").map((field) => field.trim());
  const missing = Object.entries(NEGOTIATED_OPTIONS)
    .filter(
      ([field]) =>
        !fields.includes(field) &&
        services.some(({ handlers }) => handlers.some((handler) => field in handler)),
    )
    .map(([, option]) => option);
  if (missing.length === 0) {
    if (accepted === "") warnOfUnconfirmedOptions(services);
    return undefined;
  }
  const message = `The server that requested /discover does not support these handler options: ${missing.join(", ")}. Upgrade the server.`;
  // A server reports only the status of the response.
  console.warn(`holdfast: ${message}`);
  return { message };
}

/** Some servers that send no `ACCEPTS_OPTIONS_HEADER` support these options. The request does not show which, so none is rejected. */
function warnOfUnconfirmedOptions(services: EndpointManifest["services"]): void {
  const used = ["on", "idempotencyHeader"].filter((field) =>
    services.some(({ handlers }) => handlers.some((handler) => field in handler)),
  );
  if (used.length === 0) return;
  console.warn(
    `holdfast: The server that requested /discover is older than this SDK, and may ignore these handler options: ${used.join(", ")}. ` +
      "Events would then start nothing, and a repeated delivery would run twice. Upgrade the server.",
  );
}
