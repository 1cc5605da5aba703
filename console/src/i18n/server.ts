// What the server says, in the words of the console. The API keeps its English texts, which programs may read.

import i18next from 'i18next';
import { tidy } from '../lib/format';

/** Marks a text that is shown later: a test looks for its translation. */
const say = (text: string): string => text;

const WORDS: [RegExp, string][] = [
  [/password is too common/, say('This password is too common.')],
  [/^user '(?<name>.*)' already exist/, say('The user “{{name}}” exists already.')],
  [/^user '(?<name>.*)' not found/, say('There is no user “{{name}}”.')],
  [/^role (?<name>.*) not found/, say('There is no role “{{name}}”.')],
  [/^namespaceId \[(?<name>.*)\] already exist/, say('A namespace with the ID “{{name}}” exists already.')],
  [/^specified service (?<name>.*) already exists/, say('The service “{{name}}” exists already.')],
  [/^the current password is incorrect$/, say('The current password is wrong.')],
  [/^user not found!$/, say('no login')],
  [/^authorization failed!$/, say('no permission')],
  [/^token (expired|invalid)!$/, say('login expired')],
  [/^too many failed logins/, say('Too many failed logins. Try again in a minute.')],
  [/^the setup code .*is missing or wrong/, say('This set-up code is wrong. Copy the one from the log of a node.')],
  [/^Failed to parse data/, say('This file is no zip file, or it is damaged. Choose an export of Nacos, r-nacos or rnacos.')],
  [/^Imported file data is empty/, say('There are no configs in this file. Choose an export of Nacos, r-nacos or rnacos.')],
  [/^Imported metadata is invalid: (?<reason>.*)/s, say('The list of configs in this zip file cannot be used: {{reason}}')],
];

/** All messages of the server in Chinese, the most specific ones first. Only pages in Chinese load them. */
let chinese: [RegExp, string][] = [];

export async function learnChinese(): Promise<void> {
  const [{ server }, { syntax }] = await Promise.all([import('./zh/server'), import('./zh/syntax')]);
  const literal = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  const all = Object.entries({ ...server, ...syntax }).sort(([one], [other]) => other.length - one.length);
  chinese = all.map(([said, text]) => [new RegExp(`^${said.split('{}').map(literal).join('(.*?)')}$`, 's'), text]);
}

function inChinese(said: string): string {
  for (const [pattern, text] of chinese) {
    const found = pattern.exec(said);
    if (!found) continue;
    return text.replace(/( ?){(\d)}( ?)/g, (_, before: string, number: string, after: string) => {
      const value = found[Number(number)] ?? '';
      const words = inChinese(value);
      // Spaces set off names and numbers, not Chinese words.
      return words === value ? before + value + after : (/^\p{Script=Han}/u.test(words) ? '' : before) + words + (/\p{Script=Han}$/u.test(words) ? '' : after);
    });
  }
  return said;
}

/** The same message for people; a message without other words stays as it is. */
export function inOwnWords(said: string): string {
  const plain = said.replace(/^Code: \d+, Message: (.*?)\.?$/s, '$1').trim();
  for (const [pattern, text] of WORDS) {
    const found = pattern.exec(plain);
    const values = Object.entries(found?.groups ?? {}).map(([name, value]) => [name, name === 'reason' ? inOwnWords(value) : value]);
    if (found) return i18next.t(text, Object.fromEntries(values) as Record<string, string>);
  }
  return tidy(i18next.language === 'zh-CN' ? inChinese(plain) : plain);
}
