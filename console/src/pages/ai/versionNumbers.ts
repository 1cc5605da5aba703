// Numbers of versions, ordered as the server orders them (crates/domain/src/ai/version.rs).

import type SemVer from 'semver/classes/semver';
import parse from 'semver/functions/parse';

/** The suggested first version. */
export const FIRST = '1.0.0';

/** The server allows no prefix and no build metadata, which the library would drop. */
function parseExact(text: string): SemVer | null {
  const version = parse(text);
  return version?.version === text ? version : null;
}

/** Missing numbers default to 0, so `1.0` and `v1` are `1.0.0`. */
function parseLenient(text: string): SemVer | null {
  const unprefixed = text.trim().replace(/^v+/i, '');
  const [numbers = ''] = unprefixed.split('-');
  const missing = Math.max(0, 3 - numbers.split('.').length);
  return parseExact(numbers + '.0'.repeat(missing) + unprefixed.slice(numbers.length));
}

/** Whether a new version can have this number. */
export const isVersion = (text: string): boolean => text.length <= 64 && parseExact(text) !== null;

/** `1.0.0` for `v1`; empty for a text that is no version. */
export const completed = (text: string): string => parseLenient(text)?.version ?? '';

const byText = (one: string, other: string): number => (one < other ? -1 : Number(one > other));

/** Orders any texts: those that are versions come after all others. */
export function compare(one: string, other: string): number {
  const mine = parseLenient(one);
  const theirs = parseLenient(other);
  if (!mine || !theirs) return Number(mine !== null) - Number(theirs !== null) || byText(one, other);
  return mine.compare(theirs);
}

/** The next patch version after the highest one. After a pre-release, that is the release itself. */
export function nextAfter(versions: string[]): string {
  const greatest = parseLenient([...versions].sort(compare).at(-1) ?? '');
  return greatest?.inc('patch').version ?? FIRST;
}
