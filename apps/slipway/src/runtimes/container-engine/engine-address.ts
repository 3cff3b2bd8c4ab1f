/**
 * Resolves "docker", "podman" or "unix:///…" to a socket path. Remote engines are unsupported because they cannot mount
 * local files.
 */
export function containerSocket(
  address: string,
  environment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  if (address === "docker") return socketPath(environment["DOCKER_HOST"] ?? "") ?? "/var/run/docker.sock";
  return address === "podman" ? "/run/podman/podman.sock" : socketPath(address);
}

function socketPath(address: string): string | undefined {
  return /^unix:\/\/(\/.+)$/.exec(address)?.[1];
}
