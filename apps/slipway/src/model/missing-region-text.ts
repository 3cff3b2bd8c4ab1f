/** Explains why a deployment is not served in one of its regions. The text has no final period. */
export function missingRegionText(deployment: string): string {
  return `the region is not configured, so Slipway does not serve ${deployment} there. Add the region to the configuration, or deploy to another region`;
}
