import { describe, expect, test } from 'vitest';
import { parse as parseToml } from 'smol-toml';
import { parse as parseYaml, stringify as toYaml } from 'yaml';
import { MASK, masked, maskedLine, maskedValue, isSecretKey, secretsIn } from './passwordMasking';

/** In these texts, «…» is what must be masked. */
const bare = (text: string): string => text.replace(/[«»]/g, '');
const wanted = (text: string): string => text.replace(/«[^»]*»/g, MASK);

const TEXTS: Record<string, string[]> = {
  yaml: [
    'db:\n  password: «a b#c» # rotated\n  pool: 10',
    "password: \"«a \\\" b»\"\nsecret: '«it''s»'\nnext: 1",
    'password: "«one\n  two»"\nnext: 1',
    'password: «one\n  two»\nnext: 1',
    'a:\n  private-key: |\n    «one\n\n    two: x»\n  next: 1',
    'password:\n  «below»\nnext: 1',
    'db: {user: ann, password: «a b», pool: 3}',
    'passwords:\n- «one»\n- "«two»"\nnext: 1',
    'api-keys: [«one», "«two»"]\nnext: [1]',
    'secrets:\n  mail: «one»\n  sms:\n    main: «two»\n    timeout: 30\nnext: x',
    'token:\n  ttl: 30\n  header: Authorization\n  ignore-urls:\n    - /login\n  secret: «x»',
    'credentials:\n  username: ann\n  password: «123456»',
    'users:\n  - password: «x»\n    role: admin',
    'env:\n  - name: DB_PASSWORD\n    value: «x»\n  - name: POOL\n    value: 10',
    'env:\n  - value: «x»\n    name: DB_PASSWORD\n  - value: 10\n    name: POOL',
    'env:\n  - DB_PASSWORD=«a b»\n  - "API_KEY=«c d»"',
    'shared: &pw «x»\npassword: «*pw»',
    'args:\n  - --token\n  - «x» # new\n  - --password\n  - --port\n  - 1',
    'password: !!str «123»\ntoken: &t «x»',
    'password: ${DB_PASSWORD}\nsecret: ${SECRET:«x»}\nother: ${DB_PASSWORD:«y»}',
    '# password: «old»\n  # note\npool: 1',
    'password:\npool: 1\nsecret: ""\ntoken: null',
    'api:\n  url: x\n  key: «x»\ncache:\n  key: users',
    'password: «x»\r\npool: 1\r\nsecret: |\r\n  «y»\r\nnext: 1\r\n',
    '数据库密码: «甲乙»\n密码长度: 8',
    'file: |\n  db.password=«x»\n  db.user=ann',
    'json: \'{"password":"«x»","pool":1}\'',
    'prefix: token:user:7\nurl: http://token-service:8080/a?mail=a@b.c\nmax_tokens: 4096\ntokenizer: bert',
    'headers:\n  Authorization: Bearer «abc»\n  X-Api-Key: «x»',
    "password: '«{cipher}4f»'\npwd: «{cipher}4f»",
  ],
  properties: [
    'db.password=«a b # c»\ndb.user=ann',
    'db.password = «one\\\n   two\\\n   three»\nnext=1',
    'db.password=«one\\\\»\nnext=1',
    'db.password «x»\ndb.pwd:«"y" z»',
    'token.ttl=30\ntoken.expire.seconds=18000\npassword.encoder=bcrypt\ntoken.secret.key=«x»\npasswords[0]=«y»',
    'nacos.core.auth.server.identity.value=«x»',
    'url=jdbc:mysql://db/shop?user=ann&password=«x»&ssl=true',
    'url=jdbc:sqlserver://db;user=ann;password=«a b»;encrypt=true',
    'url=jdbc:oracle:thin:scott/«tiger»@db:1521:shop',
    'jaas=PlainLoginModule required username="ann" password="«x»";',
  ],
  json: [
    '{"user":"ann","password":"«a\\"b»","pool":1,"pin":{"pwd":«1234»}}',
    '{\n  "accessKeySecret":\n    "«x»",\n  "token": null,\n  "API key": "«y»"\n}',
    '{"tokens":["«a»","«b»"],"credentials":{"username":"ann","key":"«c»"},"next":"x"}',
    '[{"name":"password","value":"«x»"},{"name":"pool","value":"10"}]',
    '[{"default":"«a»","isSecret":true,"name":"X-Shop","value":"«{b} c»"},{"default":"1","isSecret":false,"name":"POOL","value":"2"}]',
    '{\n  "default": "«a»",\n  "name": "API_TOKEN"\n}',
    '{"inner":"{\\"password\\":\\"«x»\\",\\"pool\\":1}"}',
    '{"defaultCredential":"«x»","url":"redis://:«p@ss/w»@cache:6379/0"}',
    '{"args":["--api-key","«x»","--token-file","a","--password", "--port","1"]}',
    '{\n  "args": [\n    "--api-key",\n    "«x»",\n    "serve"\n  ]\n}',
    '{"key":"-----BEGIN PRIVATE KEY-----«\\nMIIE\\n»-----END PRIVATE KEY-----\\n"}',
  ],
  toml: [
    'password = "«x»" # note\npool = 1',
    'secret = """\n«one\ntwo»"""\npool = 1',
    "db = { user = 'ann', password = '«a\\»' }",
    'tokens = [\n  "«a»",\n  "«b»",\n]\npool = 1',
    '[secrets]\nmail = "«x»"\n[db]\nhost = "h"',
    '[api]\nkey = "«x»"',
  ],
  xml: [
    '<db><password>«x»</password><user>ann</user></db>',
    '<password>\n  «x»\n</password>',
    '<w:Password Type="text"><![CDATA[«a<b»]]></w:Password>',
    '<db user="ann" password="«a\\»" pool="1"/>',
    '<db\n  password="«x»" pool="1"\n/>',
    '<property name="password" value="«x»"/><property value=\'«y»\' name="jdbc.pwd"/><property name="pool" value="1"/>',
    '<property name="password"><value>«x»</value></property><entry key="secret">«y»</entry>',
    '<property>\n  <name>fs.s3a.secret.key</name>\n  <value>«x»</value>\n</property>',
    '<credentials><username>ann</username><key>«x»</key></credentials>',
    '<url>jdbc:mysql://db/a?user=ann&amp;password=«x»</url>',
  ],
  text: [
    'export DB_PASSWORD="«a b»"\nPGPASSWORD=«c d»\nBYPASS=1',
    '[db]\npass = «x»\nuser = ann',
    'requirepass «x»\nport 6379',
    'java -Ddb.password=«x» -jar a.jar --token «y» --port 1',
    'curl -H "Authorization: Basic «YTpi»" -u ann:«x» https://a/b?access_token=«y»',
    'mongodb://ann:«x»@a:1,b:2/shop amqp://bob:«y»@mq root:«z»@tcp(db:3306)/shop',
    '-----BEGIN RSA PRIVATE KEY-----\n«MIIE\nabc=»\n-----END RSA PRIVATE KEY-----\n-----BEGIN CERTIFICATE-----\nMIIC\n-----END CERTIFICATE-----',
    '账号：ann 密码：«x»',
    'Put your <token> here, and keep the <b>password</b> safe.',
  ],
};

describe.each(Object.entries(TEXTS))('%s', (type, texts) => {
  test.each(texts)('%j', text => expect(masked(bare(text), type)).toBe(wanted(text)));
});

test('secret keys are detected in every naming style', () => {
  const secret =
    'password DB_PASSWORD dbPassword db-passwd redis.pwd clientSecret secretKey SECRET_KEY accessKeyId APIKey apikey x-api-key private_key key-store-password password2 password_old refreshToken credentials db.pass 密码 数据库密码 appSecret secrets.mail oss.sk oss.ak Cookie';
  const harmless =
    'token.ttl tokenTimeout password.min-length secret-name token-uri passwordless bypass pass-through secretary key primaryKey public-key keys cache.key-prefix max_tokens maxTokens auth.type author task disk break cookie.name token-service.instances 密码有效期';
  expect(secret.split(' ').filter(key => !isSecretKey(key))).toEqual([]);
  expect(harmless.split(' ').filter(isSecretKey)).toEqual([]);
});

test('a value is masked based on its key or format', () => {
  expect([maskedValue('a.password', 'x'), maskedValue('url', 'redis://:x@cache'), maskedValue('pool', '10')]).toEqual([
    MASK,
    `redis://:${MASK}@cache`,
    '10',
  ]);
});

/** Each line of a text, as a search would show it. */
const found = (content: string, type: string): string[] =>
  content.split('\n').map((line, at) => maskedLine({ line: { number: at + 1, text: line.trim() }, content, type }));

test.each([
  ['yaml', 'passwords:\n- «one»\n- «two»\npool: 10'],
  ['yaml', 'password: |\n  «one»\n\n  «two»\npool: one'],
  ['yaml', 'secrets:\n# rotated\n  a:\n    b: «x»'],
  ['toml', 'tokens = [\n"«a»",\n"«b»",\n]\n[secrets]\nmail = "«x»"'],
  ['json', '{\n"tokens": [\n"«a»"\n],\n"args": [\n"--api-key",\n"«x»",\n"serve"\n]\n}'],
  ['xml', '<password>\n«x»\n</password>\n<pool>1</pool>'],
])('a search hit shows no password of several lines: %s %j', (type, text) =>
  expect(found(bare(text), type)).toEqual(
    wanted(text)
      .split('\n')
      .map(line => line.trim()),
  ),
);

test('a line fragment is masked by position, and a line without context entirely', () => {
  const content = '密\n{"password":"abcdef","pool":1,"token":"ghijkl"}';
  const line = { number: 2, text: 'def","pool":1,"token":"ghi' };
  expect(maskedLine({ line, content, type: 'json' })).toBe(`${MASK}","pool":1,"token":"${MASK}`);
  expect(maskedLine({ line, content: null, type: 'json' })).toBe(MASK);
});

/** Mulberry32: the same seed gives the same texts. */
function chance(seed: number) {
  const below = (end: number): number => {
    seed = (seed + 0x6d2b79f5) | 0;
    let mixed = Math.imul(seed ^ (seed >>> 15), 1 | seed);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % end;
  };
  return { below, pick: <T>(all: readonly T[]): T => all[below(all.length)]! };
}

type Tree = { [key: string]: string | string[] | Tree };

/** Each part of a password has a `Q`, and nothing else has one. */
function tree(seed: number): Tree {
  const { below, pick } = chance(seed);
  const signs = [
    ' ',
    '#',
    ' #',
    ': ',
    '=',
    '"',
    "'",
    '\\',
    ',',
    '}',
    ']',
    '{',
    '<',
    '&',
    ';',
    '\n',
    '\n\n',
    '密',
    ' - ',
    '@',
  ];
  const password = (): string =>
    Array.from({ length: 1 + below(4) }, () => `Q${below(1_000)}`).reduce((text, part) => text + pick(signs) + part);
  const level = (depth: number): Tree => {
    const entries = Array.from({ length: 1 + below(4) }, (): [string, Tree[string]] => {
      const kind = below(depth < 3 ? 7 : 5);
      if (kind < 2)
        return [pick(['password', 'DB_PASSWORD', 'clientSecret', 'api-key', 'accessToken', 'pwd']), password()];
      if (kind === 2) return [pick(['passwords', 'apiKeys']), [password(), password()]];
      if (kind < 5)
        return [
          pick(['host', 'pool', 'tokenTtl', 'user', 'password-policy']),
          pick(['10', 'db.example', 'a b', 'http://a:80/b']),
        ];
      return [pick(['db', 'mail', 'shop']), level(depth + 1)];
    });
    return Object.fromEntries(entries);
  };
  return level(0);
}

const flat = (one: Tree[string], path = ''): [string, string][] =>
  typeof one === 'string'
    ? [[path, one]]
    : Object.entries(one).flatMap(([key, part]) =>
        flat(part, Array.isArray(one) ? `${path}[${key}]` : path ? `${path}.${key}` : key),
      );

const inXml = (text: string): string => text.replace(/[<&"]/g, sign => `&#${sign.charCodeAt(0)};`);
const elements = (one: Tree[string]): string =>
  typeof one === 'string'
    ? inXml(one)
    : Object.entries(one)
        .map(([key, part]) =>
          Array.isArray(one) ? `<item>${elements(part)}</item>` : `\n<${key}>${elements(part)}</${key}>`,
        )
        .join('');
const inlineToml = (one: Tree[string]): string =>
  typeof one === 'string' || Array.isArray(one)
    ? JSON.stringify(one)
    : `{ ${Object.entries(one)
        .map(([key, part]) => `${key} = ${inlineToml(part)}`)
        .join(', ')} }`;

const WRITERS: [name: string, type: string, write: (one: Tree) => string][] = [
  ['YAML', 'yaml', one => toYaml(one)],
  ['YAML with folded lines', 'yaml', one => toYaml(one, { lineWidth: 12, minContentWidth: 4, indentSeq: false })],
  [
    'YAML in quotes',
    'yaml',
    one =>
      toYaml(one, { defaultStringType: 'QUOTE_SINGLE', defaultKeyType: 'PLAIN', lineWidth: 20, minContentWidth: 4 }),
  ],
  ['YAML in blocks', 'yaml', one => toYaml(one, { defaultStringType: 'BLOCK_LITERAL', defaultKeyType: 'PLAIN' })],
  ['YAML in braces', 'yaml', one => toYaml(one, { collectionStyle: 'flow', lineWidth: 0 })],
  ['YAML without a type', 'text', one => toYaml(one)],
  ['JSON', 'json', one => JSON.stringify(one, null, 2)],
  ['JSON in one line', 'json', one => JSON.stringify(one)],
  ['JSON without a type', 'text', one => JSON.stringify(one)],
  ['JSON within JSON', 'json', one => JSON.stringify({ inner: JSON.stringify(one) })],
  [
    'TOML',
    'toml',
    one =>
      Object.entries(one)
        .map(([key, part]) => `${key} = ${inlineToml(part)}`)
        .join('\n'),
  ],
  [
    'properties',
    'properties',
    one =>
      flat(one)
        .map(([key, value]) => `${key}=${value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n\\\n  ')}`)
        .join('\n'),
  ],
  [
    '.env',
    'text',
    one =>
      flat(one)
        .map(([key, value]) => `${key.replace(/\W/g, '_')}=${JSON.stringify(value)}`)
        .join('\n'),
  ],
  ['elements of XML', 'xml', one => `<all>${elements(one)}</all>`],
  [
    'attributes of XML',
    'xml',
    one =>
      flat(one)
        .map(([key, value]) => `<property name="${key}" value="${inXml(value)}"/>`)
        .join('\n'),
  ],
];

const SEEDS = Array.from({ length: 300 }, (_, at) => at + 1);

test.each(WRITERS)('no password survives in %s, and every other value does', (_, type, write) => {
  for (const seed of SEEDS) {
    const one = tree(seed);
    const text = write(one);
    const shown = masked(text, type);
    const harmless = (all: string) => all.match(/db\.example|\/\/a:80|tokenTtl|password-policy|host|pool|user/g);
    expect(shown, `seed ${seed}: ${text}`).not.toContain('Q');
    if (seed <= 30) expect(found(text, type).join('\n'), `seed ${seed}: ${text}`).not.toContain('Q');
    expect(harmless(shown), `seed ${seed}: ${text}`).toEqual(harmless(text));
  }
});

test('masking changes only the passwords in a document', () => {
  const readers: Record<string, (text: string) => unknown> = { yaml: parseYaml, json: JSON.parse, toml: parseToml };
  for (const [name, type, write] of WRITERS.filter(([name, type]) => type in readers && !/within|braces/.test(name))) {
    for (const seed of SEEDS.slice(0, 100)) {
      const one = tree(seed);
      const expected = flat(one).map(([key, value]) => [key, value.includes('Q') ? MASK : value]);
      expect(flat(readers[type]!(masked(write(one), type)) as Tree), `${name}, seed ${seed}`).toEqual(expected);
    }
  }
});

const PIECES = [
  'password',
  'secrets',
  'key',
  'name',
  'value',
  ':',
  ': ',
  '=',
  '"',
  "'",
  '"""',
  '\\',
  '\n',
  '\r\n',
  '  ',
  '- ',
  '[',
  ']',
  '{',
  '}',
  '<',
  '>',
  '</',
  '|',
  '&a ',
  '*a',
  '://',
  '@',
  '#',
  ',',
  'x',
  '<![CDATA[',
  '${',
];

test('masked spans are ordered and within bounds', () => {
  for (const seed of SEEDS) {
    const { below, pick } = chance(seed);
    for (const type of Object.keys(TEXTS)) {
      const text = Array.from({ length: below(80) }, () => pick(PIECES)).join('');
      const places = [-1, ...secretsIn(text, type).flatMap(({ from, to }) => [from, to]), text.length + 1];
      expect(
        places.every((place, at) => at === 0 || place > places[at - 1]!),
        `seed ${seed}, ${type}: ${JSON.stringify(text)}`,
      ).toBe(true);
    }
  }
});

test('masking time scales with length, even for pathological input', () => {
  const cost = (text: string, type: string): number => {
    const before = process.cpuUsage();
    secretsIn(text, type);
    return process.cpuUsage(before).user / 1_000;
  };
  const units = [
    'password=',
    'password: "',
    'password: [',
    'pwd ',
    '<password>',
    '"pwd":"a",',
    'secrets:\n ',
    'pwd=a\\\n',
    'a://b:c',
    '@a://b:',
    'name="pwd" ',
    'key: a\n',
    '[secrets]\n',
    'pwd',
    ' ',
    '\\',
    '-----BEGIN PRIVATE KEY-----',
    'pwd: *a\n&a ',
    'pwd="""',
    '"name":"pwd","value":',
    '?pwd=&',
    ',pwd: {}x',
    '\n',
  ];
  const { pick } = chance(1);
  for (const unit of [
    ...units,
    ...Array.from({ length: 20 }, () => `pwd${pick(PIECES)}${pick(PIECES)}${pick(PIECES)}`),
  ]) {
    const type = pick(Object.keys(TEXTS));
    const [short, long] = [10_000, 160_000].map(length =>
      cost(`secrets: ${unit.repeat(length / unit.length)}\n${unit.repeat(length / unit.length)}`, type),
    ) as [number, number];
    // Sixteen times the length; quadratic time would take 256 times as long.
    expect(long, `${type}: ${JSON.stringify(unit)}`).toBeLessThan(Math.max(short, 5) * 60);
  }
});
