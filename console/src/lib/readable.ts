// Stored forms of AI entries as texts that a reviewer can read. Nothing is left out, and no number is rounded.

const TOKENS = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** JSON with one value on each line. Any other text stays as it is. */
export function indented(text: string): string {
  if (parsed(text) === undefined) return text;
  let depth = 0;
  const line = (step: number): string => `\n${'  '.repeat((depth += step))}`;
  const written = (text.match(TOKENS) ?? []).map(token => {
    if (token === '{' || token === '[') return token + line(1);
    if (token === '}' || token === ']') return line(-1) + token;
    return token === ',' ? token + line(0) : token === ':' ? ': ' : token;
  });
  return written.join('');
}

/** The server lists each version of a prompt as JSON in one line. Here the template has its own lines, each behind a bar. */
export const withTemplates = (listing: string): string =>
  listing.replace(/(?<=^content of version [^\n]*:\n)[^\n]*/gm, json => {
    const { template, ...rest } = (parsed(json) ?? {}) as { template?: unknown };
    if (typeof template !== 'string') return json;
    return `${template.split('\n').map(one => `| ${one}`).join('\n')}\n${JSON.stringify(rest, null, 2)}`;
  });

interface Listed<Prompt> {
  version: string;
  prompt: Prompt;
  /** Lines of this listing that the compared listing lacks, apart from those that every new version changes. */
  rest: string;
}

/** The lines in the listing of a new prompt whose attributes all have their defaults. */
const UNSET = ['description: ""', 'disabled: false', 'public: false', 'tags: []', 'labels: {}'];

function readListing(listing: string) {
  const [head = '', ...blocks] = listing.split(/\n\ncontent of version [^\n]*:\n/);
  const lines = head.split('\n').filter(Boolean);
  const version = /^labels: .*[{ ]"latest": "([^"]+)"/.exec(lines.find(one => one.startsWith('labels: ')) ?? '')?.[1] ?? '';
  const withoutLatest = (line: string): string => (line.startsWith('labels: ') ? line.replace(/, "latest": "[^"]+"|(?<=\{)"latest": "[^"]+"(, )?/, '') : line);
  // The content of the latest version is the first.
  return { version, prompt: version ? parsed(blocks[0] ?? '') : null, count: blocks.length, lines: lines.map(withoutLatest) };
}

/**
 * The latest versions in two listings of a prompt; the first listing is empty for a new prompt.
 * `null`: the change is not that of one new latest version, and only the listings tell all of it.
 */
export function latestOfBoth<Prompt>(before: string, after: string): [Listed<Prompt | null>, Listed<Prompt>] | null {
  const [old, now] = [readListing(before), readListing(after)];
  if (!now.prompt || old.prompt === undefined || now.count !== 1 || now.version === old.version) return null;
  const known = before ? old.lines : UNSET;
  const added = now.lines.filter(one => !known.includes(one) && !one.startsWith(`version ${now.version}: online,`));
  return [
    { version: old.version, prompt: old.prompt as Prompt | null, rest: old.lines.filter(one => !now.lines.includes(one)).join('\n') },
    { version: now.version, prompt: now.prompt as Prompt, rest: added.join('\n') },
  ];
}
