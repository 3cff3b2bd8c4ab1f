/** The path of the socket that "docker", "podman" or "unix:///…" means. An engine on another machine could not mount files of this one. */
export function containerSocket(
  address: string,
  environment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  if (address === "docker") return pathIn(environment["DOCKER_HOST"] ?? "") ?? "/var/run/docker.sock";
  return address === "podman" ? "/run/podman/podman.sock" : pathIn(address);
}

function pathIn(address: string): string | undefined {
  return /^unix:\/\/(\/.+)$/.exec(address)?.[1];
}
