/** Runs three partitions, with shortcuts for requests to the admin API. */
import assert from "node:assert/strict";

import { until } from "@holdfast/testkit";

import { servePartitions } from "../../hosts/standalone/testing/partitions.ts";

export async function partitionedAdmin(t, services, settings = {}) {
  const served = await servePartitions(t, services, settings);
  const request = (method: string, url: string, body?: unknown) =>
    fetch(url, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  const json = async (method: string, url: string, body?: unknown) => {
    const response = await request(method, url, body);
    const text = await response.text();
    assert.ok(response.ok, text);
    return JSON.parse(text);
  };
  const get = (path: string) => json("GET", served.adminUrl + path);
  const post = (path: string, body: unknown = {}) => json("POST", served.adminUrl + path, body);
  const send = async (path: string, input: unknown = null, query = ""): Promise<string> =>
    (await json("POST", `${served.ingressUrls[0]}${path}/send${query}`, input)).invocationId;
  /** Waits until `total` invocations match a filter. */
  const counted = (filter: string, total: number) =>
    until(async () => (await get(`/invocations/count?${filter}`)).total === total);
  /** Returns the items of all pages. */
  const pages = async (path: string, limit: number) => {
    const items = [];
    for (let cursor = ""; ;) {
      const page = await get(`${path}&limit=${limit}${cursor}`);
      assert.ok(page.items.length <= limit);
      items.push(...page.items);
      if (page.nextCursor === undefined) return items;
      cursor = `&cursor=${encodeURIComponent(page.nextCursor)}`;
    }
  };
  return { ...served, request, get, post, send, counted, pages };
}
