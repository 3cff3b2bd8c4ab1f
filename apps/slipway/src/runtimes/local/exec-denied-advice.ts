/**
 * Matches the message that runc and crun print when the kernel rejects a program whose file capabilities the container
 * lacks.
 */
const EXEC_DENIED = /\bexec\b[^\n]{0,500}: operation not permitted/i;

/**
 * Returns advice to append to an exit reason if the output shows that the kernel refused to execute the program. Otherwise
 * returns an empty string.
 */
export function fileCapabilityAdvice(output: string, location: "cluster" | "container"): string {
  if (!EXEC_DENIED.test(output)) return "";
  const alternative =
    location === "cluster"
      ? '. Alternatively, if it has only cap_net_bind_service, set "securityContext: { capabilities: { add: [NET_BIND_SERVICE] } }" for its container in the patch'
      : "";
  return `. The program may have file capabilities, and Slipway drops all capabilities. Remove them in the image with "setcap -r FILE". The application can listen on its port without them${alternative}`;
}
