// Selects the passwords of a config that can become secrets.

import { type Span, secretsIn } from './passwordMasking';

export interface Password {
  /** Exactly the characters that the reference replaces, with their escapes. */
  value: string;
  /** The last word before its first occurrence. */
  key: string;
  /** All occurrences are converted together. Otherwise the config would still contain the value. */
  spans: Span[];
  lines: number[];
}

/** Characters before a value that are searched for its key. */
const KEY_MAX = 60;

export function passwordsIn(content: string, type: string): Password[] {
  const byValue = new Map<string, Password>();
  let [line, previous] = [1, { from: 0, to: 0 }];
  for (const span of secretsIn(content, type)) {
    line += content.slice(previous.from, span.from).split('\n').length - 1;
    // The key is displayed, so the search must not reach the previous password.
    const key =
      content
        .slice(previous.to, span.from)
        .slice(-KEY_MAX)
        .match(/[a-z]\w*(?:[.-]\w+)*/gi)
        ?.at(-1) ?? 'password';
    const value = content.slice(span.from, span.to);
    const { spans = [], lines = [], ...first } = byValue.get(value) ?? {};
    byValue.set(value, { value, key, ...first, spans: [...spans, span], lines: [...lines, line] });
    previous = span;
  }
  return [...byValue.values()];
}

/** An unused secret name, such as `shop-password` for the key `password` in `shop.yaml`. */
export function suggestName(dataId: string, key: string, existing: readonly string[]): string {
  const base = `${dataId.replace(/\.\w+$/, '').slice(0, KEY_MAX)}-${key}`.replace(/[^\w.-]/g, '-');
  let name = base;
  for (let number = 2; existing.includes(name); number += 1) name = `${base}-${number}`;
  return name;
}
