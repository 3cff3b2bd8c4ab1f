/**
 * Parses a document for validation, without holding all of it in memory. `JSON.parse` needs about 100 bytes for each array and
 * object, which is over 300 MiB for 10 MiB of "{},".
 */

import { endOfString } from "../strict-json.ts";

/** A document with more arrays and objects than this is parsed on demand, which is slower. */
const EAGER_CONTAINERS_MAX = 250_000;
/** In such a document, a value of up to this many characters is parsed as a whole. */
const EAGER_LENGTH_MAX = 64 * 1024;

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

/** `text` must be valid JSON. The result is only for reading, and each read of a member may return a new copy. */
export function parseJsonLazily(text: string): unknown {
  return hasManyContainers(text) ? lazyValue(text) : JSON.parse(text);
}

function hasManyContainers(text: string): boolean {
  if (text.length <= 2 * EAGER_CONTAINERS_MAX) return false;
  let count = 0;
  for (let at = 0; at < text.length && count <= EAGER_CONTAINERS_MAX; at++) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) at = endOfString(text, at);
    else if (unit === OPEN_BRACE || unit === OPEN_BRACKET) count += 1;
  }
  return count > EAGER_CONTAINERS_MAX;
}

function lazyValue(padded: string): unknown {
  const text = padded.trim();
  if (text.length <= EAGER_LENGTH_MAX || !/^[[{]\s*[^\s\]}]/.test(text)) return JSON.parse(text);
  const bounds = memberBounds(text);
  const length = bounds.length - 1;
  const member = (index: number): string => text.slice((bounds[index] ?? 0) + 1, bounds[index + 1]);
  return text.startsWith("[") ? lazyArray(length, member) : lazyObject(length, member);
}

/** Returns the positions of a container's opening bracket, its own commas and its closing bracket. */
function memberBounds(text: string): Uint32Array {
  // The system allocates only the pages that are written.
  const bounds = new Uint32Array(1 + (text.length >> 1));
  let [count, depth] = [1, 0];
  for (let at = 1; at < text.length - 1; at++) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) at = endOfString(text, at);
    else if (unit === OPEN_BRACE || unit === OPEN_BRACKET) depth += 1;
    else if (unit === CLOSE_BRACE || unit === CLOSE_BRACKET) depth -= 1;
    else if (unit === COMMA && depth === 0) bounds[count++] = at;
  }
  bounds[count] = text.length - 1;
  return bounds.subarray(0, count + 1);
}

function lazyArray(length: number, member: (index: number) => string): unknown {
  const isIndex = (key: string | symbol): boolean => typeof key === "string" && Number(key) < length;
  return new Proxy([], {
    has: (target, key) => isIndex(key) || key in target,
    get(target, key): unknown {
      if (key === "length") return length;
      return isIndex(key) ? lazyValue(member(Number(key))) : Reflect.get(target, key);
    },
  });
}

function lazyObject(length: number, member: (index: number) => string): unknown {
  const indexes = Object.create(null) as Record<string | symbol, number>;
  const afterKey = (text: string): number => endOfString(text, text.indexOf('"')) + 1;
  for (let index = 0; index < length; index++) {
    const text = member(index);
    indexes[JSON.parse(text.slice(0, afterKey(text))) as string] = index;
  }
  return new Proxy(indexes, {
    get(target, key): unknown {
      const index = target[key];
      if (index === undefined) return undefined;
      const text = member(index);
      return lazyValue(text.slice(text.indexOf(":", afterKey(text)) + 1));
    },
  });
}
