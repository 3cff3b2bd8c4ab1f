/** Values for node:test's `skip` option. `feature` names what the test uses, such as "/proc" or "file modes". */

export function needsLinux(feature: string): string | false {
  return process.platform !== "linux" && `needs Linux: ${feature}`;
}

export function needsPosix(feature: string): string | false {
  return process.platform === "win32" && `needs Linux or macOS: ${feature}`;
}
