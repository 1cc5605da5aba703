// The content of a promoted config: that of the source, except for environment-specific keys.

import { entriesOf, formatOf, unescapeProperty } from './keyValueParsing';
import { isEnvironmentKey } from './environmentKeys';
import { type Entries, Uncertain, translator, withWholeLists } from './promotedContent/keyAlignment';
import { type Parsed, type Part, hasSpan, inserted, parse, removed, replaced } from './promotedContent/textSplicing';

export interface Text {
  dataId: string;
  type: string | null;
  content: string;
}

export interface Promoted {
  /** `null`: the keys cannot keep their values, for example because a text cannot be read. */
  text: string | null;
  /** Keys that stay as they are in the target. If `text` is null, those that would not. */
  kept: string[];
  /** Environment-specific keys that get the value of the source because the config or their list item is new. */
  copied: string[];
  /** Environment-specific keys of the source that are left out, because the target has no value for them. */
  missing?: string[];
}

/** JSON is read with the YAML parser, for which a comment or a colon without a space is part of a key. */
function isLenientJson(format: string, content: string): boolean {
  const isObject = format === 'json' || (format === 'yaml' && /^\s*([{[]|\/[/*])/.test(content));
  return isObject && /\/[/*]|[{,]\s*\w+:\S/.test(content.replace(/"(?:\\.|[^"\\\n])*"|\$\{[^}\n]*\}/g, '""'));
}

/** `null`: the text cannot be read, or reading it could miss a marked key. */
function entriesIn({ type, dataId, content }: Text, marks: readonly string[]): Entries | null {
  const format = formatOf(type, dataId);
  if (isLenientJson(format, content)) return null;
  const entries = entriesOf(format, content);
  if (format !== 'properties' || !entries) return entries;
  // Any text is valid as properties, even if its type is wrong or it starts with a byte order mark.
  const otherKeys = ['properties', 'yaml', 'toml'].flatMap(other => [
    ...(entriesOf(other, content.trimStart())?.keys() ?? []),
  ]);
  const hasMark = (keys: string[], mark: string): boolean => keys.some(key => isEnvironmentKey([mark], key));
  return marks.some(mark => hasMark(otherKeys, mark) && !hasMark([...entries.keys()], mark)) ? null : entries;
}

const isMarkedInAnySpelling = (marks: readonly string[], key: string): boolean =>
  isEnvironmentKey(marks, key) || isEnvironmentKey(marks.map(unescapeProperty), unescapeProperty(key));

/** Returns the marks that a text has. One that cannot be read has a key only if it has each word of it. */
export function marksIn(text: Text, marks: readonly string[]): string[] {
  const entries = marks.length > 0 ? entriesIn(text, marks) : null;
  const keys = entries && [...entries.keys()];
  return marks.filter(
    mark =>
      keys?.some(key => isMarkedInAnySpelling([mark], key)) ??
      mark.split(/[.*]|\[[\d*]+\]/).every(word => text.content.includes(word)),
  );
}

export function promotedContent(source: Text, target: Text | null, mayDiffer: readonly string[]): Promoted {
  const whole = { text: source.content, kept: [], copied: [] };
  if (source.content === target?.content) return whole;
  if (mayDiffer.length === 0) return whole;
  const [type, ofSource, ofTarget] = [
    formatOf(source.type, source.dataId),
    entriesIn(source, mayDiffer),
    target && entriesIn(target, mayDiffer),
  ];
  if (!target)
    return {
      ...whole,
      copied: ofSource
        ? [...ofSource.keys()].filter(key => isMarkedInAnySpelling(mayDiffer, key))
        : marksIn(source, mayDiffer),
    };
  const skipped = (): Promoted => {
    const kept = [...new Set([target, source].flatMap(one => marksIn(one, mayDiffer)))];
    return kept.length > 0 ? { text: null, kept, copied: [] } : whole;
  };
  if (!ofSource || !ofTarget) return skipped();
  if (
    [...ofSource.keys(), ...ofTarget.keys()].some(
      key => !isEnvironmentKey(mayDiffer, key) && isMarkedInAnySpelling(mayDiffer, key),
    )
  )
    return skipped();
  try {
    const plan = planOf(ofSource, ofTarget, mayDiffer);
    if (plan.kept.length === 0) return { ...whole, copied: plan.copied };
    if (type !== formatOf(target.type, target.dataId)) return skipped();
    const [from, to] = [parse(type, source.content), parse(type, target.content)];
    const text = withTargetValues(type, from, to, plan);
    // Values of several lines and anchors depend on their place: whatever comes out must be what was meant.
    const result = entriesOf(type, text);
    const isRight =
      result?.size === plan.wanted.size &&
      [...result].every(([key, one]) => one.source === plan.wanted.get(key)?.source) &&
      (type !== 'json' || isJson(text) || !isJson(source.content));
    if (!isRight) return skipped();
    const kept = plan.kept.filter(key => plan.wanted.has(key));
    const missing = plan.kept.filter(key => !plan.wanted.has(key));
    return {
      text: inTargetLayout(type, text, result, to) ?? text,
      kept,
      copied: plan.copied,
      ...(missing.length > 0 && { missing }),
    };
  } catch (error) {
    if (error instanceof Uncertain) return skipped();
    throw error;
  }
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function planOf(source: Entries, target: Entries, mayDiffer: readonly string[]) {
  const marks = withWholeLists(mayDiffer, [...source.keys(), ...target.keys()]);
  const [inSource, inTarget] = [translator(target, source, marks), translator(source, target, marks)];
  const marked = [...source.keys()].filter(key => isEnvironmentKey(marks, key));
  const copied = marked.filter(key => inTarget(key) === null);
  const wanted = new Map([...source].filter(([key]) => !isEnvironmentKey(marks, key) || copied.includes(key)));
  const taken: string[] = [];
  for (const [key, entry] of target) {
    const own = isEnvironmentKey(marks, key) && inSource(key);
    if (!own) continue;
    wanted.set(own, entry);
    taken.push(own);
  }
  const differing = [...new Set([...marked, ...taken])].filter(
    key => source.get(key)?.source !== wanted.get(key)?.source,
  );
  // The order within a marked map belongs to the target too.
  const kept =
    differing.length > 0
      ? differing
      : marked.filter(key => !copied.includes(key)).filter((key, at) => key !== taken[at]);
  return { marks, inSource, inTarget, wanted, kept, copied };
}

/** The text of the source, in which the outermost marked parts are those of the target. */
function withTargetValues(
  type: string,
  source: Parsed,
  target: Parsed,
  { marks, inSource, inTarget }: ReturnType<typeof planOf>,
): string {
  const isInside = (part: Part | undefined): boolean => hasSpan(part) && isEnvironmentKey(marks, part.key);
  const outermost = ({ parts }: Parsed): Part[] =>
    [...parts.values()].filter(part => isInside(part) && !isInside(part.parent));
  const ours = new Map(
    outermost(source)
      .filter(part => inTarget(part.key) !== null)
      .map(part => [part.key, part]),
  );
  const theirs = new Map(outermost(target).map(part => [inSource(part.key), part]));
  let text = replaced(
    source,
    target,
    [...ours].flatMap(([key, part]): [Part, Part][] => (theirs.has(key) ? [[part, theirs.get(key)!]] : [])),
  );
  for (const key of ours.keys()) {
    const now = theirs.has(key) ? undefined : parse(type, text);
    const part = now?.parts.get(key);
    if (now && hasSpan(part)) text = removed(now, part);
  }
  for (const [key, part] of theirs)
    if (key !== null && !ours.has(key)) text = inserted(parse(type, text), target, part, key);
  return text;
}

/** The same keys, order and values with the comments of the target, if only values have to be replaced there. */
function inTargetLayout(type: string, text: string, wanted: Entries, target: Parsed): string | null {
  const [made, before] = [parse(type, text), entriesOf(type, target.text)!];
  const pairs = [...wanted].flatMap(([key, { source }]): [Part, Part][] => {
    const [own, theirs] = [target.parts.get(key), made.parts.get(key)];
    return hasSpan(own) && hasSpan(theirs) && source !== before.get(key)?.source ? [[own, theirs]] : [];
  });
  const result = replaced(target, made, pairs);
  // `a.b: 1` and `a: {b: 1}` have the same key, but only Spring reads them alike.
  const shape = (one: Parsed): string =>
    JSON.stringify([[...one.parts.keys()], [...(entriesOf(type, one.text) ?? [])]]);
  return shape(parse(type, result)) === shape(made) ? result : null;
}
