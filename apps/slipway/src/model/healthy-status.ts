/**
 * Returns true if the status of a test request is acceptable. A configured health path must not return an error. Without
 * one, the request goes to "/", where a client error is acceptable because an API may have no page there.
 */
export function isHealthyHttpStatus(status: number, healthPath: string | undefined): boolean {
  return status < (healthPath === undefined ? 500 : 400);
}
