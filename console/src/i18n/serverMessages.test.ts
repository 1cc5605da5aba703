import { readFileSync, existsSync, readdirSync, statSync } from 'node:fs';
import i18next from 'i18next';
import { beforeAll, expect, test } from 'vitest';
import { findSyntaxIssue } from '../lib/syntax/syntaxCheck';
import { localizeMessage, loadChineseMessages } from './serverMessages';
import { zh } from './zh';
import { server } from './zh/serverMessages';

/** Where messages that a page can show are written. */
const SHOWN = [
  'crates/http/src',
  'crates/planner/src',
  'crates/service/src',
  'crates/sync/src',
  ...[
    'access',
    'ai/copy.rs',
    'ai/entry_copy.rs',
    'ai/prompts_and_skills.rs',
    'ai/skill.rs',
    'api/links.rs',
    'api/promotion',
    'application_data.rs',
    'archive',
    'config',
    'kinds/document.rs',
    'model',
    'namespace.rs',
    'naming',
    'overload/limit.rs',
    'proposal',
    'secret',
    'state/reader/proposal.rs',
    'state/reader/release.rs',
    'state/row_codec/proposal.rs',
    'syntax.rs',
  ].map(name => `crates/domain/src/${name}`),
  'crates/engine/src/capacity/usage.rs',
  'crates/engine/src/error.rs',
  'crates/engine/src/consensus/handle.rs',
  'crates/engine/src/probe/schedule.rs',
  'crates/engine/src/secret_keys.rs',
  'crates/syntax/src',
  'crates/client/src',
  'crates/migration/src',
  'crates/domain/src/follow',
  'proto/src/json_weight.rs',
  'raft/src/error.rs',
];

/** Messages for SDKs, scripts and operators of the Nacos API, whose requests no page sends. */
const OF_OTHERS = new RegExp(
  [
    'tests|bugs[.]rs',
    // MCP servers and agents are published by applications and gateways.
    'crates/http/src/ai/(a2a|client|lifecycle|mcp|registry)|crates/service/src/ai/(agents|http_clients|mcp|mcp_changes|mcp_services|mcp_updates|store)[.]rs|crates/service/src/ai[.]rs',
    'crates/http/src/(cluster|form[.]rs|multipart|config/(capacity|client_metrics|history|listener|reading|v1|v2)|server/listener|naming/(admission|batch|heartbeat|catalog|health|metadata|params|prometheus))',
    'crates/service/src/(fuzzy|naming[.]rs|config/watch|naming/(client|switches)[.]rs)',
    'crates/migration/src/(archive|directory|mysql|r_nacos/(data_dir|role_mapping|tarball|replay|sqlite|writer)|remote_writes)',
    'crates/client/src/(gray_and_auth_lists|grpc|history|http/tls|limits|listeners|watch_connection|gray_versions)',
    'crates/syntax/src/environment_keys',
    'crates/domain/src/(access/token|model/subnet|naming/(registry|replica)[./])',
  ].join('|'),
);

const LITERAL = '"((?:[^"\\\\]|\\\\[^])*)"';
/** An error with its text, a notice, the text of a code, and why a node is not ready. */
const MESSAGES = [
  `#\\[error\\(\\s*${LITERAL}`,
  `\\b(?:Invalid|Illegal|NotFound|TooLarge|Unavailable|FeatureLevel|Overloaded|Indeterminate|NamespaceIllegal|Refused|Rejected|NotAllowed|Unreadable|Err|add|fault|Fault::\\w+)\\(\\s*(?:format!\\(\\s*)?${LITERAL}`,
  `\\b(?:text|sentence|Notice \\{\\s*message)(?: =|:) (?:format!\\(\\s*)?${LITERAL}`,
  `\\(-?[\\d_]+, ${LITERAL}\\)`,
].map(pattern => new RegExp(pattern, 'g'));

function files(path: string): string[] {
  if (statSync(path).isFile()) return [path];
  return readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.rs'))
    .map(name => `${path}/${name}`)
    .concat([`${path}.rs`].filter(existsSync));
}

const sources = SHOWN.flatMap(path => files(`../${path}`)).map(path => ({ path, code: readFileSync(path, 'utf8') }));

/** Texts of the server, with `{}` for each value. */
const said = new Set(
  sources
    .filter(({ path }) => !OF_OTHERS.test(path))
    .map(({ code }) => code.split('#[cfg(test)]')[0]!)
    .flatMap(source => MESSAGES.flatMap(pattern => [...source.matchAll(pattern)]))
    .map(found =>
      found[1]!
        .replace(/\\\n\s*/g, '')
        .replaceAll('\\"', '"')
        .replace(/\{[^{}]*\}/g, '{}'),
    )
    // Settings of the raft core.
    .filter(text => !/_ticks|^\{\} must be at least/.test(text))
    // A message with only placeholders needs no translation.
    .filter(text => /[a-z]{2}/i.test(text.replaceAll('{}', '').replace(/^caused: |\\r\\n/, ''))),
);

beforeAll(async () => {
  await i18next.init({
    lng: 'zh-CN',
    keySeparator: false,
    nsSeparator: false,
    resources: { 'zh-CN': { translation: zh } },
  });
  await loadChineseMessages();
});

test('every message of the server that a page can show is translated', () => {
  expect(said.size).toBeGreaterThan(100);
  // Fails if a rename in the server hides notices from the patterns.
  expect([...said]).toContain('certificate {} in {} {}: {}');
  const isChinese = (text: string) => /\p{Script=Han}/u.test(text);
  expect([...said].filter(text => !isChinese(localizeMessage(text.replaceAll('{}', '7'))))).toEqual([]);
});

test('every translation has a message, or is a part of one', () => {
  // Each part of each translation is one search, so only the lines with a string literal are searched.
  const literals = sources
    .flatMap(({ code }) => code.replace(/\\\n\s*/g, '').split('\n'))
    .filter(line => line.includes('"'))
    .join('\n')
    .replaceAll('\\"', '"');
  const parts = (text: string) => text.split('{}').filter(part => /[a-z]{3}/i.test(part));
  const isInCode = (part: string) => literals.includes(part.replace(/^[^a-z]+|[^a-z]+$/gi, ''));
  expect(Object.keys(server).filter(text => !parts(text).every(isInCode))).toEqual([]);
});

test('placeholder values are preserved, and nested messages are translated', () => {
  expect(localizeMessage("user 'ann' already bound to the role 'shop'!")).toBe('用户 ann 已拥有角色 shop');
  expect(
    localizeMessage(
      'node 2: certificate CN=a in /a b.pem has expired (2026-01-02 03:04:05 UTC): renew the certificate; the new files are loaded without a restart',
    ),
  ).toBe('节点 2：/a b.pem 中的证书 CN=a 已于 2026-01-02 03:04:05 UTC 过期：请更新证书，新文件无需重启即可生效');
  expect(localizeMessage('Code: 403, Message: token expired!.')).toBe('登录已过期');
  expect(localizeMessage('something new')).toBe('Something new');
});

test('server syntax errors are fully translated', () => {
  const told = (why: string) =>
    localizeMessage(`no valid YAML, line 1, column 2: ${why}`).replace('YAML 语法错误，第 1 行第 2 列：', '');
  expect(told('expected a value, found the end of the content')).toBe('此处应为值，而不是文本结尾');
  expect(told('expected `,` or `]`, found a key')).toBe('此处应为 “,” 或 “]”，而不是键');
  expect(told('expected the end of the document, found a mapping')).toBe('文档已结束，但后面还有映射');
});

test('the cause of a hold is translated with its side and its syntax error', () => {
  expect(localizeMessage('the target has db.host more than once')).toBe('目标中多次出现 db.host');
  const cause = localizeMessage('the source contains no valid YAML, line 1, column 2: missing closing quote');
  expect(cause).toBe('来源中有 YAML 语法错误，第 1 行第 2 列：引号没有结束');
});

test('browser syntax errors are translated', () => {
  const texts: [string, string][] = [
    ['yaml', 'a: 1\na: 2'],
    ['yaml', 'a: b: c'],
    ['yaml', 'a:\n  - b\n c: 1'],
    ['yaml', 'a: "b'],
    ['yaml', 'a: [1, 2'],
    ['yaml', 'a: @b'],
    ['yaml', 'a: 1\nb'],
    ['yaml', 'a:\n\tb: 1'],
    ['json', '{"a": 1,}'],
    ['json', '{"a": 1 "b": 2}'],
    ['json', '{"a": x}'],
    ['json', '[1 2]'],
    ['json', '{"a": "b'],
    ['json', '{"a": 1'],
    ['json', '{}}'],
    ['toml', 'a ='],
  ];
  const told = texts.map(([type, text]) => [text, localizeMessage(findSyntaxIssue(type, text)?.message ?? '')]);
  expect(told.filter(([, words]) => !/\p{Script=Han}/u.test(words!))).toEqual([]);
});
