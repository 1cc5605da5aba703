// Numbers of versions, ordered as the server orders them (crates/domain/src/ai/version.rs).

const NUMBER = '(0|[1-9]\\d*)';
const PART = '(?:0|[1-9]\\d*|\\d*[A-Za-z-][\\dA-Za-z-]*)';
const PRE_RELEASE = `(?:-(${PART}(?:\\.${PART})*))?`;

const WHOLE = new RegExp(`^${NUMBER}\\.${NUMBER}\\.${NUMBER}${PRE_RELEASE}$`);
const SHORT = new RegExp(`^[vV]*${NUMBER}(?:\\.${NUMBER})?(?:\\.${NUMBER})?${PRE_RELEASE}$`);

/** The suggested first version. */
export const FIRST = '1.0.0';

/** Whether a new version can have this number. */
export const isVersion = (text: string): boolean => text.length <= 64 && WHOLE.test(text);

function parse(text: string): { numbers: number[]; preRelease: string } | null {
  const found = SHORT.exec(text.trim());
  return found && { numbers: found.slice(1, 4).map(digits => Number(digits ?? 0)), preRelease: found[4] ?? '' };
}

/** `1.0.0` for `v1`; empty for a text that is no version. */
export function completed(text: string): string {
  const found = parse(text);
  return found ? [found.numbers.join('.'), found.preRelease].filter(Boolean).join('-') : '';
}

const byText = (one: string, other: string): number => (one < other ? -1 : Number(one > other));

function byPreRelease(one: string, other: string): number {
  // A release comes after its pre-releases.
  if (!one || !other) return Number(!one) - Number(!other);
  const [mine, theirs] = [one.split('.'), other.split('.')];
  for (const [at, part] of mine.entries()) {
    const their = theirs[at];
    if (their === undefined) return 1;
    const [isNumber, isTheirs] = [/^\d+$/.test(part), /^\d+$/.test(their)];
    const order =
      isNumber && isTheirs ? Number(part) - Number(their) : Number(isTheirs) - Number(isNumber) || byText(part, their);
    if (order !== 0) return order;
  }
  return mine.length - theirs.length;
}

/** Orders any texts: those that are versions come after all others. */
export function compare(one: string, other: string): number {
  const [mine, theirs] = [parse(one), parse(other)];
  if (!mine || !theirs) return Number(mine !== null) - Number(theirs !== null) || byText(one, other);
  const byNumbers = mine.numbers.map((number, at) => number - theirs.numbers[at]!).find(order => order !== 0);
  return byNumbers ?? byPreRelease(mine.preRelease, theirs.preRelease);
}

/** The next patch version after the highest one. After a pre-release, that is the release itself. */
export function nextAfter(versions: string[]): string {
  const greatest = parse([...versions].sort(compare).at(-1) ?? '');
  if (!greatest) return FIRST;
  const [major, minor, patch = 0] = greatest.numbers;
  return `${major}.${minor}.${greatest.preRelease ? patch : patch + 1}`;
}
