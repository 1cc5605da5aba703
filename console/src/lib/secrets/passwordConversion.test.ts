import { expect, test } from 'vitest';
import { passwordsIn } from './convertiblePasswords';
import { conversionOf } from './passwordConversion';

/** `<json>` is the reference with that escape, and `<>` the one without. */
const CASES: [type: string, content: string, value: string, converted: string][] = [
  ['yaml', 'password: hush # note', 'hush', 'password: "<json>" # note'],
  ['yaml', 'password: 012345', '012345', 'password: "<json>"'],
  ['yaml', 'password: "hu\\"sh\\n"', 'hu"sh\n', 'password: "<json>"'],
  ['yaml', "password: 'hu''sh\\'", "hu'sh\\", 'password: "<json>"'],
  ['yaml', 'db: {password: hush, pool: 1}', 'hush', 'db: {password: "<json>", pool: 1}'],
  ['yaml', 'password: ${DB_PASSWORD:hush}', 'hush', 'password: "${DB_PASSWORD:<json>}"'],
  ['yaml', 'url: mysql://ann:hu%40sh@db/a\\b', 'hu%40sh', 'url: "mysql://ann:<json>@db/a\\\\b"'],
  ['yaml', "password: hush\n---\ntoken: 'hush'", 'hush', 'password: "<json>"\n---\ntoken: "<json>"'],
  ['yaml', 'secret: |\r\n  hush\r\n  more\r\npool: 1', 'hush\nmore', 'secret: "<json>\\n"\r\npool: 1'],
  ['yaml', 'file: |\n  user: ann\n  password: hush\n', 'hush', 'file: |\n  user: ann\n  password: <>\n'],
  ['yaml', 'password: hush\n# password: hush', 'hush', 'password: "<json>"\n# password: <>'],
  ['json', '{"password": "hu\\u0073h$&", "pool": 1}', 'hush$&', '{"password": "<json>", "pool": 1}'],
  ['json', '{"password": "hush"}', 'hush', '{"password": "<json>"}'],
  ['json', '{"password": 123456}', '123456', '{"password": <>}'],
  ['toml', "password = 'hu\\sh' # it's", 'hu\\sh', 'password = "<json>" # it\'s'],
  ['toml', 'password = "hush"', 'hush', 'password = "<json>"'],
  ['properties', 'password = hu\\:\\\n  sh\npool=1', 'hu:sh', 'password = <properties>\npool=1'],
  ['properties', 'password=hush', 'hush', 'password=<properties>'],
  ['xml', '<password>hu&amp;sh&#33;&#x21;</password>', 'hu&sh!!', '<password><xml></password>'],
  ['xml', '<password><![CDATA[hu&amp;sh]]></password>', 'hu&amp;sh', '<password><xml></password>'],
];

function convert(content: string, type: string, dataId = 'shop') {
  const { value, isEscaped, contentWith } = conversionOf(content, type, dataId, passwordsIn(content, type)[0]!);
  expect(passwordsIn(contentWith('db'), type)).toEqual([]);
  return { value, isEscaped, converted: contentWith('db').replace(/\$\{rnacos\.secret\.db\|?(\w*)\}/g, '<$1>') };
}

test.each(CASES)('the secret is what applications read, and its reference is escaped: %s %j', (...row) => {
  const [type, content, value, converted] = row;
  expect(convert(content, type)).toEqual({ value, converted, isEscaped: !converted.includes('<>') });
});

test('without a type, the Data ID selects the escape', () => {
  expect(convert('password: hush', 'text', 'shop.yml').converted).toBe('password: "<json>"');
  expect(convert('password: hush', 'text')).toEqual({ value: 'hush', converted: 'password: <>', isEscaped: true });
});
