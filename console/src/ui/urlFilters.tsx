// The filters of a list, which are kept in the URL, and the search field that sets one.

import { useEffect, useState } from 'react';
import { useSearchParams } from 'react-router';

/** Reads a filter from the current URL, which may be newer than the last render. */
export const filterNow = (name: string): string => addressNow().get(name) ?? '';
const addressNow = (): URLSearchParams => new URLSearchParams(/\?[^#]*/.exec(window.location.hash)?.[0]);

/** Filters are in the URL, so that a page can be shared. */
export function useFilters(): [(name: string) => string, (changes: Record<string, string>) => void] {
  const [params, setParams] = useSearchParams();
  const set = (changes: Record<string, string>): void => {
    // `params` is from the last render, and may be older than the URL.
    const after = addressNow();
    // Another search begins at its first page.
    for (const place of ['page', 'below', 'before']) if (!(place in changes)) after.delete(place);
    for (const [name, value] of Object.entries(changes)) {
      if (value) after.set(name, value);
      else after.delete(name);
    }
    setParams(after, { replace: true });
  };
  return [name => params.get(name) ?? '', set];
}

/** The input `size` that fits a placeholder. Chinese characters count double. */
export const sizeOf = (hint: string): number =>
  [...hint].reduce((sum, one) => sum + (/\p{Script=Han}/u.test(one) ? 2 : 1), 0);

/** Minimum field width in characters. */
const SEARCH_MIN = 12;

/** A debounced search field. */
export function SearchField({ name, label, autoFocus }: { name: string; label: string; autoFocus?: boolean }) {
  const [filter, setFilters] = useFilters();
  const asked = filter(name);
  const [typed, setTyped] = useState(asked);
  const [known, setKnown] = useState(asked);
  if (known !== asked) {
    setKnown(asked);
    setTyped(asked);
  }
  useEffect(() => {
    if (typed === asked) return;
    const later = setTimeout(() => setFilters({ [name]: typed }), 250);
    return () => clearTimeout(later);
  });
  return (
    <input
      type="search"
      value={typed}
      placeholder={label}
      size={Math.max(SEARCH_MIN, sizeOf(label))}
      aria-label={label}
      autoFocus={autoFocus}
      onChange={event => setTyped(event.target.value)}
    />
  );
}
