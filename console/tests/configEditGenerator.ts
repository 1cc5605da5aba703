// Seeded configs and edits for the tests and the benchmark of diffs and merges.

export type Random = () => number;

export function seededRandom(seed: number): Random {
  let state = (seed * 7_919 + 1) % 2_147_483_647;
  return () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
}

const below = (random: Random, count: number): number => Math.floor(random() * count);

/** The lines of one item in each kind of config. Most of them are the same in all items. */
const ITEMS: ((number: number) => string[])[] = [
  number => [
    `  - id: service-${number}`,
    `    uri: lb://service-${number}`,
    '    predicates:',
    `      - Path=/api/service-${number}/**`,
    '    metadata:',
    '      response-timeout: 3000',
  ],
  number => [
    '  {',
    `    "resource": "/api/r${number}",`,
    '    "limitApp": "default",',
    '    "grade": 1,',
    '    "count": 100,',
    '    "strategy": 0,',
    '    "clusterMode": false',
    '  },',
  ],
  number => [`shop.feature.${number}.enabled=${number % 3 === 0}`],
  number => ['  <rule>', `    <weight>${number % 7}</weight>`, `    <zone>${number % 11}</zone>`, '  </rule>', ''],
];

export function randomConfig(random: Random, bytes: number): string[] {
  const item = ITEMS[below(random, ITEMS.length)]!;
  const lines: string[] = [];
  for (let [number, size] = [0, 0]; size < bytes; number += 1) {
    lines.push(...item(number));
    size += item(number).join('\n').length + 1;
  }
  return lines;
}

/** Changes, inserts, deletes, copies or moves lines at `count` places. */
export function randomEdits(random: Random, original: string[], count: number): string[] {
  const lines = [...original];
  for (let edit = 0; edit < count; edit += 1) {
    const [at, length] = [below(random, lines.length), 1 + below(random, 8)];
    const kind = below(random, 10);
    if (kind < 6) lines[at] = `${lines[at]} # ${below(random, 1_000)}`;
    else if (kind === 6) lines.splice(at, 0, `added: ${below(random, 1_000)}`);
    else if (kind === 7) lines.splice(at, length);
    else if (kind === 8) lines.splice(below(random, lines.length), 0, ...lines.slice(at, at + length));
    else lines.splice(below(random, lines.length - length), 0, ...lines.splice(at, length));
  }
  return lines;
}
