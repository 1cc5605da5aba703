// Stored forms of MCP servers and agents as texts that a reviewer can read. Nothing is left out, and no number is rounded.

const TOKENS = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** JSON with one value on each line. Any other text stays as it is. */
export function readableSpecification(text: string): string {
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
