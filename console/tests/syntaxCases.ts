// Prints the cases for tests/suites/syntax/values as JSON lines: formatted and promoted files, and resolved secrets.

import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, readdirSync } from 'node:fs';
import { formatted } from '../src/lib/syntax/syntaxCheck';
import { formatOf, keysOf, plainKey } from '../src/lib/environments/keyValueParsing';
import type { Plan } from '../src/lib/environments/promotionPlan';

const [binary = '', directory = ''] = process.argv.slice(2);
let seed = 1;
const random = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
const emit = (fields: object): void => console.log(JSON.stringify(fields));

/** Another environment of a file: some values differ, and some lines are missing. Names and profiles stay. */
const varied = (text: string): string =>
  text.replace(
    /^( *"?([\w.-]+)"? *[:=] *)("[^"\\\n]*"|[\w:/.-]+)(,?\r?\n)/gm,
    (line, head: string, key: string, _, end: string) => {
      const choice = /(id|name|key|profiles?)$/i.test(key) ? 9 : random(9);
      return choice === 0
        ? ''
        : choice < 4
          ? head + [head.includes('"') ? '1.50' : '0089', '1745623987654321153', '"prod"'][choice - 1] + end
          : line;
    },
  );

type Call = (path: string, body?: object, method?: string) => Promise<string>;

/** The content that the server plans for the target; `null` if it holds the config back. */
async function promoted(
  call: Call,
  file: { name: string; type: string; source: string; target: string; marks: string[] },
) {
  const { name, type, marks } = file;
  for (const tenant of ['source', 'target'] as const)
    await call('v1/cs/configs', { tenant, group: 'g', dataId: name, type, content: file[tenant] });

  const setMarks = (action: 'allow' | 'forbid'): Promise<string> =>
    call(
      'v3/console/rnacos/namespaces',
      { namespaceId: 'target', [action]: JSON.stringify(marks), force: true },
      'PUT',
    );
  await setMarks('allow');
  const response = await call('v3/admin/rnacos/configs/promotion', {
    targetNamespaceId: 'target',
    configs: [{ namespaceId: 'source', groupName: 'g', dataId: name }],
  });
  await setMarks('forbid');

  const [item] = (JSON.parse(response) as { data: Plan }).data.items;
  return item!.action === 'unchanged' ? file.target : (item!.change?.content ?? null);
}

async function emitFileCases(call: Call): Promise<void> {
  for (const id of ['source', 'target'])
    await call('v3/admin/core/namespace', { customNamespaceId: id, namespaceName: id });
  for (const name of readdirSync(directory).sort()) {
    const [type, text] = [formatOf(null, name), readFileSync(`${directory}/${name}`, 'utf8')];
    if (!['yaml', 'json', 'properties'].includes(type)) continue;
    if (type !== 'properties')
      emit({ kind: 'format', name, type, source: text, target: text, marks: [], result: formatted(type, text) });
    const keys = [...(keysOf(type, text)?.keys() ?? [])].map(key =>
      plainKey(key)
        .replace(/\[\d+\]/g, '[*]')
        .split('.'),
    );
    for (let round = 0; round < 4 && keys.length > 0; round += 1) {
      const marks = [0, 0, 1].map(up =>
        keys[random(keys.length)]!.filter((_, at, all) => at === 0 || at < all.length - up).join('.'),
      );
      const [source, target] = round % 2 ? [text, varied(text)] : [varied(text), text];
      const file = { name, type, source, target, marks };
      emit({ kind: 'promotion', ...file, result: await promoted(call, file) });
    }
  }
}

const TEMPLATES = [
  ['yaml', 'k: "%|json}"'],
  ['json', '{"k": "%|json}"}'],
  ['toml', 'k = "%|json}"'],
  ['properties', 'k=%|properties}'],
  ['xml', '<a>%|xml}</a>'],
  ['xml', '<a k="%|xml}"/>'],
  ['yaml', 'k: %}'],
  ['yaml', "k: '%}'"],
  ['yaml', 'k: "%}"'],
  ['yaml', '{k: %}}'],
  ['json', '{"k": "%}"}'],
  ['toml', 'k = "%}"'],
  ['toml', "k = '%}'"],
  ['properties', 'k=%}'],
  ['xml', '<a>%}</a>'],
] as const;
const ALPHABETS = [
  `${String.fromCharCode(...Array.from({ length: 95 }, (_, at) => 32 + at))}密码安全测试`,
  '0178._:e-x',
];

const server = spawn(binary, ['dev', '--free-ports', '--json'], { stdio: ['pipe', 'pipe', 'inherit'] });
try {
  const { serverAddr } = JSON.parse(String((await once(server.stdout, 'data'))[0])) as { serverAddr: string };
  const call: Call = async (path, body, method = 'POST') => {
    const isJson = /secrets|promotion/.test(path);
    const response = await fetch(
      `http://${serverAddr}/nacos/${path}`,
      body && {
        method,
        ...(isJson
          ? { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
          : { body: new URLSearchParams(body as Record<string, string>) }),
      },
    );
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return response.text();
  };
  await emitFileCases(call);

  const set = (value: string): Promise<string> => call('v3/admin/rnacos/secrets', { name: 's', value });
  const login = { username: 'app', password: 'correct horse' };
  await call('v1/auth/users', login);
  await call('v1/auth/roles', { username: 'app', role: 'app' });
  for (const resource of ['*:*:*', '*:*:secret/*'])
    await call('v1/auth/permissions', { role: 'app', action: 'r', resource });
  const { accessToken } = JSON.parse(await call('v1/auth/login', login)) as { accessToken: string };
  await set('first');
  for (const [at, [type, template]] of TEMPLATES.entries())
    await call('v1/cs/configs', {
      group: 'g',
      dataId: `${at}.${type}`,
      content: template.replace('%', '${rnacos.secret.s'),
    });
  const passwords = Array.from({ length: 600 }, (_, at) => ALPHABETS[Number(at % 4 === 0)]!).map(all =>
    Array.from({ length: 1 + random(16) }, () => all[random(all.length)]).join(''),
  );
  for (const value of [
    String(generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs8', format: 'pem' })),
    ...passwords,
  ]) {
    const response = await set(value);
    for (const [at, [type, name]] of TEMPLATES.entries()) {
      const result = await call(`v1/cs/configs?group=g&dataId=${at}.${type}&accessToken=${accessToken}`);
      emit({
        kind: name.includes('|') ? 'escaped' : 'raw',
        name,
        type,
        value,
        result,
        isWarned: response.includes(`g/${at}.`),
      });
    }
  }
} finally {
  server.kill();
}
