/** The translation keys in a source file: `t('...')`, or `say('...')` for a text that is translated later. */
export const keysIn = (source: string): string[] =>
  [...source.matchAll(/\b(?:t|say)\(\s*(?:'((?:[^'\\]|\\.)*)'|"([^"]*)")/g)].map(found =>
    (found[1] ?? found[2] ?? '').replaceAll("\\'", "'"),
  );
