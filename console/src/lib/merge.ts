// Three-way merge of concurrent edits, with conflict detection.

import { diff3Merge, diffIndices } from 'node-diff3';

export interface Merged {
  text: string;
  conflicts: number;
}

/** A merge region: resolved lines or a conflict. */
interface Part {
  ok?: string[];
  conflict?: { a: string[]; b: string[] };
}

type Conflict = Required<Part>['conflict'] & { o: string[] };

export function merge(mine: string, base: string, theirs: string, names: { mine: string; theirs: string }): Merged {
  const lines = (text: string): string[] => text.split('\n');
  const parts = diff3Merge(lines(mine), lines(base), lines(theirs), { excludeFalseConflicts: true }) as { ok?: string[]; conflict?: Conflict }[];
  let conflicts = 0;
  const out: string[] = [];
  for (const { ok, conflict } of parts.flatMap((part): Part[] => (part.conflict ? neighbours(part.conflict) : [part]))) {
    if (ok) out.push(...ok);
    if (conflict) {
      conflicts += 1;
      out.push(`<<<<<<< ${names.theirs}`, ...conflict.b, '=======', ...conflict.a, `>>>>>>> ${names.mine}`);
    }
  }
  return { text: out.join('\n'), conflicts };
}

interface Change {
  from: number;
  to: number;
  isMine: boolean;
}

/**
 * Splits edits of adjacent lines, such as a host and the port below it, which git treats as one conflict. This requires that
 * both sides kept the line count; otherwise the alignment is ambiguous and the conflict remains.
 */
function neighbours({ a, o, b }: Conflict): Part[] {
  const changes = [...changesOf(o, a, true), ...changesOf(o, b, false)].sort((one, other) => one.from - other.from);
  if (changes.some(one => Number.isNaN(one.to))) return [{ conflict: { a, b } }];
  const parts: Part[] = [];
  let done = 0;
  for (let at = 0; at < changes.length; ) {
    const { from } = changes[at]!;
    let { to } = changes[at]!;
    const begun = at;
    // Changes of the same lines belong together.
    for (at += 1; at < changes.length && changes[at]!.from < to; at += 1) to = Math.max(to, changes[at]!.to);
    const some = changes.slice(begun, at);
    const [mine, theirs] = [a.slice(from, to), b.slice(from, to)];
    const isShared = some.some(one => one.isMine) && some.some(one => !one.isMine) && mine.join('\n') !== theirs.join('\n');
    parts.push({ ok: o.slice(done, from) }, isShared ? { conflict: { a: mine, b: theirs } } : { ok: some[0]!.isMine ? mine : theirs });
    done = to;
  }
  return [...parts, { ok: o.slice(done) }];
}

/** Lines of `before` that others have replaced. Without an end if these are more or fewer. */
function changesOf(before: string[], after: string[], isMine: boolean): Change[] {
  const found = diffIndices(before, after) as { buffer1: [from: number, count: number]; buffer2: [from: number, count: number] }[];
  return found.map(({ buffer1: [from, count], buffer2 }) => ({ from, to: count === buffer2[1] ? from + count : NaN, isMine }));
}

export const hasConflictMarkers = (text: string): boolean => /^(<{7} |={7}$|>{7} )/m.test(text);

/** Resolves all conflicts in favour of one side. */
export function resolveConflicts(text: string, whose: 'mine' | 'theirs'): string {
  return text.replace(/^<{7} [^\n]*\n([^]*?)^={7}\n([^]*?)^>{7} [^\n]*(\n|$)/gm, (_, theirs: string, mine: string, end: string) => {
    const chosen = whose === 'mine' ? mine : theirs;
    return end === '' ? chosen.replace(/\n$/, '') : chosen;
  });
}
