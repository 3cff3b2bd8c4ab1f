/** Of several ports that an image exposes, the first of these is taken, or else the lowest. */
const USUAL_PORTS = [8080, 80, 3000, 8000];

/** An image that ignores PORT listens where it says, so PORT names that. */
export function exposedPort(ports: object | null | undefined): number | undefined {
  const exposed = Object.keys(ports ?? {})
    .filter((port) => /^\d+(\/tcp)?$/.test(port))
    .map((port) => Number.parseInt(port, 10));
  return (
    USUAL_PORTS.find((port) => exposed.includes(port)) ?? exposed.toSorted((one, other) => one - other)[0]
  );
}
