// Addresses that pages had in earlier versions. Bookmarks and messages in chats still have them.

import { wholeMinutes } from '../common/dateInput';

/** The new address of a page, and what becomes of its parameters. Those that it does not name stay as they are. */
type Move = [path: string, changes?: (old: URLSearchParams) => Record<string, string | null>];

const MOVES: Record<string, Move> = {
  happened: ['/activity', old => ({ range: old.get('range') || 'hour' })],
  'access/audit': [
    '/activity',
    old => {
      const { fromMs, toMs } = wholeMinutes(Number(old.get('from')), Number(old.get('to')));
      return {
        target: null,
        part: old.get('target'),
        from: fromMs ? String(fromMs) : null,
        to: toMs ? String(toMs) : null,
      };
    },
  ],
  'access/logins': ['/activity', () => ({ kind: 'logins' })],
  'access/permissions': ['/access/roles', () => ({ page: null })],
};

export const OLD_PATHS = Object.keys(MOVES);

/** Where one of `OLD_PATHS` leads. */
export function currentPathOf(oldPath: string, search: string): string {
  const [path, changes] = MOVES[oldPath]!;
  const params = new URLSearchParams(search);
  for (const [name, value] of Object.entries(changes?.(params) ?? {})) {
    if (value) params.set(name, value);
    else params.delete(name);
  }
  return `${path}?${params}`.replace(/\?$/, '');
}
