// Environment-specific keys, as a namespace marks them.

import { plainKey } from './keyValueParsing';

/** Whether a key is one of the marks, or below one. In a mark, `[*]` stands for any list item, and `*` for any text. */
export function isEnvironmentKey(marks: readonly string[], key: string): boolean {
  const name = plainKey(key);
  return marks.some(mark => {
    const [first = '', ...rest] = mark.split('*');
    if (!name.startsWith(first)) return false;
    let ends = [first.length];
    for (const part of rest) {
      const next = new Set<number>();
      for (const end of part.startsWith(']') ? ends : ends.slice(0, 1)) {
        const last = part.startsWith(']') ? name.indexOf(']', end) : name.length;
        for (let at = end; at <= last; at += 1) if (name.startsWith(part, at)) next.add(at + part.length);
      }
      ends = [...next];
    }
    return ends.some(end => end === name.length || '.['.includes(name[end]!));
  });
}
