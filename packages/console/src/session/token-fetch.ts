/** Chooses the header in which the console sends its token. */
import { ADMIN_TOKEN_HEADER } from "@holdfast/protocol";

/**
 * Returns a `fetch` that adds the token. It prefers `Authorization`, which servers of release 0.6 accept and proxies omit
 * from their logs. Behind a proxy with its own HTTP authentication, it leaves that header to the browser.
 */
export function fetchWithToken(pageUrl: string, token = ""): typeof fetch {
  let detection: Promise<boolean> | undefined;
  return async (url, init) => {
    const headers = new Headers(init?.headers);
    // Send the header also without a token, because status 401 would make the browser forget the proxy's password.
    if (await (detection ??= requiresHttpLogin(pageUrl))) headers.set(ADMIN_TOKEN_HEADER, token);
    else if (token !== "") headers.set("authorization", `Bearer ${token.trim()}`);
    return fetch(url, { ...init, headers });
  };
}

/** The server serves the page without a token, so a challenge comes from a proxy. Without credentials, it opens no dialog. */
async function requiresHttpLogin(pageUrl: string): Promise<boolean> {
  try {
    const { status, headers } = await fetch(pageUrl, {
      method: "HEAD",
      headers: { accept: "text/html" },
      credentials: "omit",
      redirect: "manual",
      cache: "no-store",
    });
    return status === 401 && !/^(bearer\b|$)/i.test(headers.get("www-authenticate") ?? "");
  } catch {
    return false; // For example, the proxy requires a client certificate, which this request omits.
  }
}
