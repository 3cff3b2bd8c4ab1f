/** Sends requests to an admin API in tests, and parses the responses. */
import assert from "node:assert/strict";

/** Returns a function that sends a GET request, or a POST request if it gets a body. The response must be a success. */
export function adminAt({ url, token }: { readonly url: string; readonly token?: string }) {
  return async (path: string, body?: unknown) => {
    const response = await fetch(url + path, {
      headers: { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) },
      ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    });
    const text = await response.text();
    assert.ok(response.ok, `${response.status} ${text}`);
    return JSON.parse(text);
  };
}
