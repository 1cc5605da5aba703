// Configs and services that were opened last in this browser, newest first. The palette offers them first.

import { placeOf } from './paths';

const KEPT = 12;
const key = (user: string | null): string => `recent:${user ?? ''}`;

export function recentItems(user: string | null): string[] {
  try {
    const kept: unknown = JSON.parse(localStorage.getItem(key(user)) ?? '[]');
    if (!Array.isArray(kept)) return [];
    return kept.filter((one: unknown): one is string => typeof one === 'string' && placeOf(one) !== null);
  } catch {
    return [];
  }
}

/** Records a visit to a config or service page. */
export function noteOpened(user: string | null, path: string): void {
  if (!placeOf(path)) return;
  // All tabs of a page count as one entry.
  const whole = path.split('/').slice(0, 5).join('/');
  const kept = [whole, ...recentItems(user).filter(one => one !== whole)].slice(0, KEPT);
  try {
    localStorage.setItem(key(user), JSON.stringify(kept));
  } catch {
    // Storage is full or disabled; only this list is lost.
  }
}
