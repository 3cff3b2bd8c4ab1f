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
  if (missing.length === 0) return undefined;
  const message = `The server that requested /discover does not support these handler options: ${missing.join(", ")}. Upgrade the server.`;
  // A server reports only the status of the response.
  console.warn(`holdfast: ${message}`);
  return { message };
}
