// Syntax checking and formatting. Runs in a worker; pages use `workerClient.ts`.

import { parse as parseToml } from 'smol-toml';
import { type Document, isScalar, parseAllDocuments, visit } from 'yaml';
import type { SyntaxIssue } from './workerClient';
import { reindentJson, reindentYaml } from './reindent';

const lineAt = (text: string, offset: number): number => text.slice(0, offset).split('\n').length;

/** The first syntax error of a text; `null`: none, or its type has no rules. */
export function findSyntaxIssue(type: string, text: string): SyntaxIssue | null {
  if (text.trim() === '') return null;
  try {
    if (type === 'json') JSON.parse(withoutComments(text));
    if (type === 'toml') parseToml(text);
    if (type === 'yaml') return ofYaml(text);
    return null;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    const line = /\bline (\d+)/.exec(message)?.[1] ?? (error as { line?: number }).line;
    const at = /\bposition (\d+)/.exec(message)?.[1];
    return { message: message.split('\n\n')[0]!, line: line ? Number(line) : at ? lineAt(text, Number(at)) : null };
  }
}

/** JSON with spaces in place of its comments, which the server and Spring accept. All else keeps its position. */
const withoutComments = (text: string): string =>
  text.replace(/"[^"\\]*(?:\\[^][^"\\]*)*"?|\/\/[^\n\r]*|\/\*[^]*?(?:\*\/|$)/g, found =>
    found.startsWith('//') || /^\/\*[^]*\*\/$/.test(found) ? found.replace(/[^\n]/g, ' ') : found,
  );

function ofYaml(text: string): SyntaxIssue | null {
  const documents = parse(text);
  for (const { errors } of documents) {
    if (errors[0]) return { message: errors[0].message, line: lineAt(text, errors[0].pos[0]) };
  }
  for (const document of documents) {
    const second = repeatedKey(document);
    if (second) return { message: `Map keys must be unique: ${second.key}`, line: lineAt(text, second.offset) };
  }
  return null;
}

/** The parser compares each key with all others of its map, which takes minutes for large ones: `repeatedKey` looks. */
const parse = (text: string): Document[] =>
  parseAllDocuments(text, { logLevel: 'silent', uniqueKeys: false, prettyErrors: false });

function repeatedKey(document: Document): { key: string; offset: number } | null {
  let found: { key: string; offset: number } | null = null;
  visit(document, {
    Map(_, map) {
      const seen = new Set<unknown>();
      for (const { key } of map.items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) {
          found = { key: String(key.value), offset: key.range?.[0] ?? 0 };
          return visit.BREAK;
        }
        seen.add(key.value);
      }
      return undefined;
    },
  });
  return found;
}

/** The text, formatted; `null`: it has a syntax error, or its type is left as it is. */
export function formatted(type: string, text: string): string | null {
  if (findSyntaxIssue(type, text) !== null) return null;
  // Formatting would drop the comments.
  if (type === 'json' && withoutComments(text) !== text) return null;
  if (type === 'json') return reindentJson(text);
  if (type !== 'yaml') return null;
  // Indentation has a meaning, so unusual constructs can change with it.
  const result = reindentYaml(text);
  return outline(result) === outline(text) ? result : null;
}

/** The scalars and errors of a text, with their nesting. */
function outline(text: string): string {
  const found: unknown[] = [];
  for (const document of parse(text)) {
    found.push(document.errors.length);
    visit(document, { Node: (key, node, path) => void found.push(key, path.length, isScalar(node) && node.source) });
  }
  return JSON.stringify(found);
}
