import { useLayoutEffect, useState } from "preact/hooks";

/** Matches the phone layout of the style sheets. */
export const PHONE_MEDIA_QUERY = "(max-width: 720px)";

/** Returns whether a media query matches, and renders again when that changes. */
export function useMediaQuery(query: string): boolean {
  const [matches, setMatches] = useState(() => matchMedia(query).matches);
  useLayoutEffect(() => {
    const media = matchMedia(query);
    const update = (): void => setMatches(media.matches);
    // The state may still describe the previous query.
    update();
    media.addEventListener("change", update);
    return () => media.removeEventListener("change", update);
  }, [query]);
  return matches;
}
