import assert from "node:assert/strict";

/** Sends JSON requests to an admin API. `send` returns any response, and `ok` returns the body of a successful one. */
export function adminRequests(adminUrl: string) {
  const send = async (method: string, path: string, body?: unknown) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(adminUrl + path, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    const isJson = text !== "" && response.headers.get("content-type").startsWith("application/json");
    return { status: response.status, text, body: isJson ? JSON.parse(text) : undefined };
  };
  const ok = async (method: string, path: string, body?: unknown) => {
    const response = await send(method, path, body);
    assert.ok(response.status < 300, response.text);
    return response.body ?? response.text;
  };
  return { send, ok };
}

/** Sends a call without waiting for its result, and returns its invocation ID. */
export async function sendTo(url: string, input: unknown = null): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${url}/send`, { method: "POST", headers, body: JSON.stringify(input) });
  assert.ok(response.ok);
  return (await response.json()).invocationId;
}
