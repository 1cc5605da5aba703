// Finds the strings of JSON, TOML and YAML content, with the values that a parser reads.

import { parse as parseToml } from 'smol-toml';
import { parseAllDocuments, visit } from 'yaml';
import type { Span } from './passwordMasking';

/** A string in a config. The span includes its quotes. */
export interface QuotableString extends Span {
  /** `null` if the string is invalid. */
  value: string | null;
}

const JSON_STRING_OR_COMMENT = /"(?:[^"\\\n]|\\.)*"|\/\/.*|\/\*[^]*?\*\//g;
const TOML_STRING_OR_COMMENT = /"""(?:[^\\]|\\[^])*?"{3,5}|'''[^]*?'{3,5}|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#.*/g;

function scannedStrings(content: string, tokens: RegExp, parse: (source: string) => unknown): QuotableString[] {
  const valueOf = (source: string): string | null => {
    try {
      return parse(source) as string;
    } catch {
      // A draft may have syntax errors.
      return null;
    }
  };
  return [...content.matchAll(tokens)]
    .filter(([source]) => /^["']/.test(source))
    .map(({ 0: source, index }) => ({ from: index, to: index + source.length, value: valueOf(source) }));
}

function yamlStrings(content: string): QuotableString[] {
  const strings: QuotableString[] = [];
  for (const document of parseAllDocuments(content, { schema: 'failsafe', uniqueKeys: false })) {
    visit(document, {
      Scalar(_, { range, source }) {
        if (!range) return;
        // The range of a block includes its final line break.
        const length = content.slice(range[0], range[1]).trimEnd().length;
        strings.push({ from: range[0], to: range[0] + length, value: source ?? null });
      },
    });
  }
  return strings;
}

/** The strings of the content, in order. In YAML, every scalar counts as one. */
export function quotableStrings(content: string, format: 'json' | 'toml' | 'yaml'): QuotableString[] {
  if (format === 'yaml') return yamlStrings(content);
  if (format === 'json') return scannedStrings(content, JSON_STRING_OR_COMMENT, source => JSON.parse(source));
  return scannedStrings(content, TOML_STRING_OR_COMMENT, source => parseToml(`key = ${source}`)['key']);
}
