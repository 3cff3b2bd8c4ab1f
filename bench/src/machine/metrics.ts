/** Reads a Holdfast server's metrics. The returned function sums a metric over all its labels. */
export async function readMetrics(adminUrl: string): Promise<(name: string) => number> {
  const lines = (await (await fetch(`${adminUrl}/metrics`)).text()).split("\n");
  return (name) =>
    lines
      .filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`))
      .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}
