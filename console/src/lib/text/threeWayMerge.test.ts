import { expect, test } from 'vitest';
import { addedConflictMarkers, resolveConflicts, hasConflictMarkers, merge } from './threeWayMerge';

const names = { mine: 'yours', theirs: 'theirs' };

test('changes to different lines are merged', () => {
  const merged = merge('a\nB\nc\nd\ne', 'a\nb\nc\nd\ne', 'a\nb\nc\nd\nE', names);
  expect(merged).toEqual({ text: 'a\nB\nc\nd\nE', conflicts: 0 });
});

test('a conflict shows both changes', () => {
  const merged = merge('a\nmine\nc', 'a\nb\nc', 'a\ntheirs\nc', names);
  expect(merged.conflicts).toBe(1);
  expect(merged.text).toContain('<<<<<<< theirs\ntheirs\n=======\nmine\n>>>>>>> yours');
  expect(hasConflictMarkers(merged.text)).toBe(true);
  expect(hasConflictMarkers('title\n===\n')).toBe(false);
});

test('content that looks like conflict markers is not mistaken for them', () => {
  for (const line of ['=======', '========', '>>>>>>> quoted', '<<<<<<< a\n=======\n>>>>>>> b']) {
    const base = `first\n${line}\nlast`;
    const clean = merge(`mine\n${line}\nlast`, base, `first\n${line}\ntheirs`, names);
    expect(addedConflictMarkers(clean.text, base)).toEqual([]);

    const [mine, theirs] = [`${base}\nmine`, `${base}\n${line}\ntheirs`];
    const { text } = merge(mine, base, theirs, names);
    expect(addedConflictMarkers(text, theirs)).toHaveLength(2);
    expect([resolveConflicts(text, 'mine'), resolveConflicts(text, 'theirs')]).toEqual([mine, theirs]);
  }
});

test('changes to adjacent lines are merged', () => {
  const merged = merge(
    'db:\n  host: mine\n  port: 1\n  user: a',
    'db:\n  host: old\n  port: 1\n  user: a',
    'db:\n  host: old\n  port: 2\n  user: a',
    names,
  );
  expect(merged).toEqual({ text: 'db:\n  host: mine\n  port: 2\n  user: a', conflicts: 0 });
  // A line that both have changed stays a conflict.
  const some = merge('A\nb\nmine', 'a\nb\nc', 'a\nB\ntheirs', names);
  expect(some.conflicts).toBe(1);
  expect([resolveConflicts(some.text, 'mine'), resolveConflicts(some.text, 'theirs')]).toEqual([
    'A\nb\nmine',
    'A\nB\ntheirs',
  ]);
});

test('insertions and deletions next to a change are conflicts', () => {
  expect(merge('a\nb2\nc\nd', 'a\nb\nd', 'a\nb\nD', names).conflicts).toBe(1);
  expect(merge('a\nd', 'a\nb\nd', 'a\nb\nD', names).conflicts).toBe(1);
});

/** Any text from a few lines of `base`, each of which may be changed, removed, or followed by a new one. */
function changed(base: string[], name: string, random: () => number): string[] {
  return base.flatMap((line, at) => {
    const choice = random();
    if (choice < 0.25) return [`${line} ${name}`];
    if (choice < 0.32) return [];
    return choice < 0.4 ? [line, `new ${at} ${name}`] : [line];
  });
}

test('a merge neither loses nor duplicates lines', () => {
  let seed = 1;
  const random = (): number => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647;
  let clean = 0;
  for (let round = 0; round < 300; round += 1) {
    const base = Array.from({ length: 1 + Math.floor(random() * 8) }, (_, at) => `line ${at}`);
    const [mine, theirs] = [changed(base, 'mine', random), changed(base, 'theirs', random)];
    const { text, conflicts } = merge(mine.join('\n'), base.join('\n'), theirs.join('\n'), names);
    const lines = text.split('\n');
    const story = JSON.stringify({ base, mine, theirs, lines });
    for (const line of [...mine, ...theirs]) if (!base.includes(line)) expect(lines, story).toContain(line);
    if (conflicts > 0) continue;
    clean += 1;
    const kept = base.filter(line => mine.includes(line) && theirs.includes(line));
    const added = [...mine, ...theirs].filter(line => !base.includes(line));
    expect(lines.filter(Boolean).sort(), story).toEqual([...kept, ...added].sort());
  }
  expect(clean).toBeGreaterThan(50);
});

test('all conflicts can be resolved with one side', () => {
  const { text } = merge('a\nmine\nc\nd\nlast', 'a\nb\nc\nd\ne', 'a\ntheirs\nc\nd\nend', names);
  expect(resolveConflicts(text, 'mine')).toBe('a\nmine\nc\nd\nlast');
  expect(resolveConflicts(text, 'theirs')).toBe('a\ntheirs\nc\nd\nend');
  const { text: removed } = merge('a\nc', 'a\nb\nc', 'a\nB\nc', names);
  expect([resolveConflicts(removed, 'mine'), resolveConflicts(removed, 'theirs')]).toEqual(['a\nc', 'a\nB\nc']);
});
