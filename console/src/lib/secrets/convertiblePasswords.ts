// Selects the passwords of a config that can become secrets.

import { unescapeProperty } from '../environments/keyValueParsing';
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

const ENTITIES: Partial<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** For a password with escapes: what applications read, and the escape with which the reference writes it. */
export function unescaped(
  content: string,
  type: string,
  { value, spans }: Password,
): { value: string; escape: string } | null {
  const before = spans.map(({ from }) => content.slice(0, from));
  const result = (escape: string, plain: string) => (plain === value ? null : { value: plain, escape });
  if (type === 'properties') return result(type, unescapeProperty(value));
  if (
    type === 'xml' &&
    /^([^&\n\t]|&(amp|lt|gt|quot|apos);)*$/.test(value) &&
    before.every(text => text.lastIndexOf('<![CDATA[') <= text.lastIndexOf(']]>'))
  ) {
    return result(
      type,
      value.replace(/&(\w+);/g, (_, name: string) => ENTITIES[name]!),
    );
  }
  const isQuoted = before.every(text => /(^|[:=,[-])\s*"([^"\\]|\\.)*$/.test(text.slice(text.lastIndexOf('\n') + 1)));
  const isJson = /^([^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*$/u.test(value);
  return ['json', 'yaml', 'toml'].includes(type) && isQuoted && isJson
    ? result('json', JSON.parse(`"${value}"`) as string)
    : null;
}

/** For each escape, the texts that the server writes. It spells other texts differently. */
const CANONICAL: Record<string, RegExp> = {
  json: /^([^"\\\p{C}\p{Zl}\p{Zp}]|\\["\\nrt])*$/u,
  properties: /^((?![\\=:#!])[!-~]|\\[\\ =:#!nrt]|\\u(?!00[0-7]|d[89a-f])[\da-f]{4})*$/,
  xml: /^[^<>"'\p{C}\p{Zl}\p{Zp}]*$/u,
};

/** Like `unescaped`, but only if applications then receive the same bytes as before. */
export function losslesslyUnescaped(content: string, type: string, password: Password): ReturnType<typeof unescaped> {
  const plain = unescaped(content, type, password);
  return plain && CANONICAL[plain.escape]!.test(password.value) ? plain : null;
}

/** An unused secret name, such as `shop-password` for the key `password` in `shop.yaml`. */
export function suggestName(dataId: string, key: string, existing: readonly string[]): string {
  const base = `${dataId.replace(/\.\w+$/, '').slice(0, KEY_MAX)}-${key}`.replace(/[^\w.-]/g, '-');
  let name = base;
  for (let number = 2; existing.includes(name); number += 1) name = `${base}-${number}`;
  return name;
}
